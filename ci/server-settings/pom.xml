<!-- Lists the jars that define a server's settings. Only dependency:build-classpath reads this file;
     it builds nothing. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>dev.ackproof</groupId>
  <artifactId>server-settings</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>${server.group}</groupId>
      <artifactId>${server.artifact}</artifactId>
      <version>${server.version}</version>
      <exclusions>
        <!-- These are large, and define no setting. -->
        <exclusion>
          <groupId>org.rocksdb</groupId>
          <artifactId>*</artifactId>
        </exclusion>
        <exclusion>
          <groupId>org.apache.pulsar</groupId>
          <artifactId>jetcd-core-shaded</artifactId>
        </exclusion>
      </exclusions>
    </dependency>
  </dependencies>
</project>
