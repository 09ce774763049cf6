# shellcheck shell=bash disable=SC2154
# Sourced by `check`: three Kafka nodes with TLS, SASL and ACLs that allow only the prefix `ap-`.
# They keep Kafka's default session timeout limits, and create topics on request.

version=${version:-4.4.0}
# shellcheck disable=SC2034 # read by `check`
earlier_topic=ap-earlier
SECRET=$(openssl rand -hex 16)
WRONG=$(openssl rand -hex 16)
export SECRET WRONG

# tool CLASS ARGUMENT...: run a Kafka tool as a superuser, on the unpublished listener.
tool() {
  docker exec -i "$name-11" java -XX:TieredStopAtLevel=1 -cp '/opt/kafka/libs/*' \
    "$1" --bootstrap-server localhost:9094 "${@:2}"
}

start_node() {
  local id=$1 port=$2 security=org.apache.kafka.common.security
  local users="user_tester=\"$SECRET\" user_guest=\"$SECRET\" user_reader=\"$SECRET\""
  cat >keys/jaas.conf <<END
KafkaServer {
  $security.plain.PlainLoginModule required $users;
  $security.scram.ScramLoginModule required;
};
END
  cat >node.env <<END
KAFKA_HEAP_OPTS=-Xmx256m
KAFKA_JVM_PERFORMANCE_OPTS=-XX:+UseSerialGC -XX:TieredStopAtLevel=1
KAFKA_OPTS=-Djava.security.auth.login.config=/keys/jaas.conf
KAFKA_NODE_ID=$id
KAFKA_PROCESS_ROLES=broker,controller
KAFKA_CONTROLLER_QUORUM_VOTERS=11@$name-11:9093,12@$name-12:9093,13@$name-13:9093
KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER
KAFKA_INTER_BROKER_LISTENER_NAME=BROKER
KAFKA_LISTENERS=CLIENT://:9092,CONTROLLER://:9093,BROKER://:9094
KAFKA_ADVERTISED_LISTENERS=CLIENT://127.0.0.1:$port,BROKER://$name-$id:9094
KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CLIENT:SASL_SSL,CONTROLLER:PLAINTEXT,BROKER:PLAINTEXT
KAFKA_SASL_ENABLED_MECHANISMS=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
KAFKA_SSL_KEYSTORE_TYPE=PEM
KAFKA_SSL_KEYSTORE_LOCATION=/keys/store.pem
KAFKA_AUTHORIZER_CLASS_NAME=org.apache.kafka.metadata.authorizer.StandardAuthorizer
KAFKA_SUPER_USERS=User:ANONYMOUS
KAFKA_LOG_DIRS=/var/lib/kafka/data
KAFKA_LOG_CLEANER_DEDUPE_BUFFER_SIZE=4194304
KAFKA_DEFAULT_REPLICATION_FACTOR=3
KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS=3
KAFKA_TRANSACTION_STATE_LOG_NUM_PARTITIONS=3
END
  start "$name-$id" -p "127.0.0.1:$port:9092" --env-file node.env "ackproof/kafka:$version"
}

start_cluster() {
  local id port mechanism tools=org.apache.kafka.tools
  local allow=(--add --resource-pattern-type prefixed --allow-principal User:tester)
  local configs=$tools.ConfigCommand
  case $version in 4.[0-3].*) configs=kafka.admin.ConfigCommand ;; esac
  cat keys/server.key keys/server.pem >keys/store.pem
  for id in 11 12 13; do
    port=$(free_port)
    start_node "$id" "$port"
  done
  poll 180 tool $tools.TopicCommand --create --if-not-exists --topic ap-earlier ||
    fail "Kafka did not start"
  for mechanism in SCRAM-SHA-256 SCRAM-SHA-512; do
    tool $configs --alter --user tester --add-config "$mechanism=[password=$SECRET]"
  done
  tool $tools.AclCommand "${allow[@]}" --topic ap- --operation={Create,Delete,Read,Write,DescribeConfigs}
  tool $tools.AclCommand "${allow[@]}" --allow-principal User:reader --group ap- --operation={Read,Delete}
  tool $tools.AclCommand "${allow[@]}" --transactional-id ap- --operation Write
  # The ACLs would allow a run to delete this topic and this group.
  seq 3 | tool $tools.ConsoleProducer --topic ap-earlier
  tool $tools.consumer.ConsoleConsumer --topic ap-earlier --group ap-earlier --from-beginning \
    --max-messages 2 --timeout-ms 60000
  cat >cluster.yaml <<END
broker: kafka
vendor: Apache Kafka
version: $version
address: 127.0.0.1:$port
ca_file: ca.pem
sasl: {mechanism: SCRAM-SHA-512, username: tester, password_env: SECRET}
END
}

snapshot() {
  local tools=org.apache.kafka.tools
  tool $tools.GetOffsetShell --exclude-internal-topics --time earliest
  tool $tools.consumer.group.ConsumerGroupCommand --list
  tool $tools.consumer.group.ConsumerGroupCommand --describe --group ap-earlier
}

# Adding a partition is the only action that needs Alter.
check_alter_permission() {
  local suite=$here/added-partition.yaml status=0
  run '' "$suite" --out output/denied || status=$?
  [ "$status" = 3 ] || fail "expected exit code 3 without Alter, got $status"
  grep -q 'needs Alter' output/denied/report.json || fail "the report does not name the permission"
  tool org.apache.kafka.tools.AclCommand --add --resource-pattern-type prefixed \
    --allow-principal User:tester --topic ap- --operation Alter
  run '' "$suite" --out output/permitted
}

# These scenarios need short sessions or a missing topic, which the default settings do not give.
check_default_settings() {
  local frozen='id(at-least-once/frozen-consumer@*)' status=0
  if [ "$profile" = quick ] && grep -qE '"outcome": ?"unsupported"' output/run/report.json; then
    fail "a quick scenario is unsupported"
  fi
  # Its negative control is caught only if the network fault outlasts the longer session.
  run '' --filter 'id(at-least-once/cut-in-transaction@*)' --out output/longer-timers
  grep -q 'timers are 2 times as long' output/longer-timers/report.json ||
    fail "the report does not mention the longer timers"
  run '/^vendor/a settings: {group.min.session.timeout.ms: 100}' --filter "$frozen" \
    --out output/misdeclared || status=$?
  [ "$status" = 3 ] || fail "expected exit code 3 for a wrongly declared minimum, got $status"
  grep -q 'rejected a consumer' output/misdeclared/report.json ||
    fail "the report does not name the session timeout"
}

# A client's own file, and then a prefix for which transactions are denied.
check_properties() {
  local cell='id(at-least-once/ack-lost@*)'
  local allow=(org.apache.kafka.tools.AclCommand --add --resource-pattern-type prefixed --allow-principal User:tester)
  sed "s/localhost:9093/$(sed -n 's/^address: //p' cluster.yaml)/; s/example-Zq7x/$SECRET/; s/truststore.jks/ca.pem/" \
    "$here/../../fixtures/clusters/client.properties" >client.properties
  "$ackproof" run --workers rust --cluster client.properties --filter "$cell" --out output/properties 2>&1 |
    tee -a output/console.log
  if grep -q 'lacks Write' output/console.log; then fail "a warning about a granted permission"; fi
  tool "${allow[@]}" --topic team. --operation={Create,Delete,Read,Write,DescribeConfigs}
  tool "${allow[@]}" --group team. --operation={Read,Delete}
  run 's/^sasl.*/properties_file: client.properties/; s/^ca_file.*/prefix: team./' --filter "$cell" --out output/prefix
  grep -q 'lacks Write' output/console.log || fail "no warning about transactional ids"
}

# try_denied SED_SCRIPT MESSAGE: `try` must be inconclusive, and say why in a few lines.
try_denied() {
  local status=0 log=output/try-denied.log
  sed "$1" cluster.yaml >edited.yaml
  ACKPROOF=$ackproof "$here/../../fixtures/services/python/try" kafka inbox --cluster edited.yaml \
    --only traffic-log --settle 1 --dir output/try-denied 2>&1 | tee "$log" || status=$?
  [[ $status = 3 && $(<"$log") = *"$2"* ]] || fail "expected '$2', got exit code $status"
  if grep -q '[0-9a-f]-probe' "$log"; then fail "'$2' came with the name of the probe"; fi
  [ "$(wc -c <"$log")" -le 3000 ] || fail "'$2' came with more than 3000 bytes"
}

# python3 needs the packages of fixtures/consumers/requirements.txt.
check_missing_acls() {
  tool org.apache.kafka.tools.AclCommand --remove --force --resource-pattern-type prefixed --transactional-id ap-
  try_denied 's/SCRAM-SHA-512/PLAIN/; s/tester/guest/' 'needs Read and Delete on groups'
  try_denied 's/SCRAM-SHA-512/PLAIN/; s/tester/reader/' 'needs Create, Write, Read and Delete'
  try_denied '' 'Next: grant Write on transactional ids'
}

check_broker() {
  local mechanism
  grep -q "declared version $version" output/run/conformance.yaml || fail "no declared version"
  rejected 's/SCRAM-SHA-512/PLAIN/; s/SECRET/WRONG/' 'authentication failed'
  rejected 's/SCRAM-SHA-512/PLAIN/; s/tester/guest/' 'Read permission on group ap-*'
  rejected 's/SCRAM-SHA-512/PLAIN/; s/tester/reader/' 'Topic authorization failed'
  rejected '/sasl/d' 'check the address'
  check_properties
  check_alter_permission
  check_default_settings
  for mechanism in PLAIN SCRAM-SHA-256; do
    run "s/SCRAM-SHA-512/$mechanism/" --filter 'id(at-least-once/ack-lost@*)' --out "output/$mechanism"
  done
}
