# A placeholder: KafkaDockerWrapper's setup copies this file and merges log levels into it.
# Do not start the JVM with it. Logging is configured in log4j2.properties.
Configuration:
  Properties:
    Property: []
  Appenders:
    Console: {name: STDOUT, PatternLayout: {pattern: "[%d] %p %m (%c)%n"}}
  Loggers:
    Root: {level: WARN, AppenderRef: [{ref: STDOUT}]}
    Logger: []
