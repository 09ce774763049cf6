# shellcheck shell=bash disable=SC2154
# Sourced by `check`: Pulsar with TLS and tokens. The test role administers only its own tenant.

version=${version:-5.0.2}
# shellcheck disable=SC2034 # read by `check`
earlier_topic=staging/ap-earlier/orders
# Real clusters are not named `standalone`, and the broker rejects requests that name another one.
cluster=staging-east

base64url() {
  basenc --base64url -w 0 | tr -d =
}

# token ROLE KEY: print a signed JWT.
token() {
  local claims
  claims=$(printf '{"alg":"HS256"}' | base64url).$(printf '{"sub":"%s"}' "$1" | base64url)
  echo "$claims.$(printf %s "$claims" | openssl dgst -sha256 -hmac "$2" -binary | base64url)"
}

key=$(openssl rand -hex 16)
superuser=$(token admin "$key")
SECRET=$(token tester "$key")
WRONG=$(token tester "other-$key")
export SECRET WRONG

# rest METHOD PATH [BODY]: call the REST API as the superuser.
rest() {
  curl -sS --fail-with-body --max-time 30 --noproxy '*' --cacert ca.pem -X "$1" ${3:+-d "$3"} \
    -H "Authorization: Bearer $superuser" -H 'Content-Type: application/json' \
    "https://127.0.0.1:$admin_port/$2"
}

start_cluster() {
  local port
  port=$(free_port)
  admin_port=$(free_port)
  printf %s "$key" >keys/token.key
  token guest "$key" >guest.jwt
  sed 's/^/PULSAR_PREFIX_/' >node.env <<END
clusterName=$cluster
advertisedAddress=127.0.0.1
brokerServicePortTls=$port
webServicePortTls=$admin_port
tlsCertificateFilePath=/keys/server.pem
tlsKeyFilePath=/keys/server.key
authenticationEnabled=true
authorizationEnabled=true
authenticationProviders=org.apache.pulsar.broker.authentication.AuthenticationProviderToken
tokenSecretKey=file:///keys/token.key
superUserRoles=admin
brokerClientAuthenticationPlugin=org.apache.pulsar.client.impl.auth.AuthenticationToken
brokerClientAuthenticationParameters=token:$superuser
webSocketServiceEnabled=false
numHttpServerThreads=16
END
  start "$name" -p "127.0.0.1:$port:$port" -p "127.0.0.1:$admin_port:$admin_port" \
    --env-file node.env -e 'PULSAR_MEM=-Xmx512m -XX:MaxDirectMemorySize=512m' \
    -e 'PULSAR_GC=-XX:+UseSerialGC -XX:TieredStopAtLevel=1' "ackproof/pulsar:$version" bash -c \
    'bin/apply-config-from-env.py conf/standalone.conf && exec bin/pulsar standalone -nfw -nss'
  poll 180 rest GET admin/v2/namespaces/public/default || fail "Pulsar did not start"
  rest PUT admin/v2/tenants/staging "{\"adminRoles\":[\"tester\"],\"allowedClusters\":[\"$cluster\"]}"
  rest PUT admin/v2/namespaces/staging/ap-earlier
  rest PUT admin/v2/persistent/staging/ap-earlier/orders
  rest PUT admin/v2/persistent/staging/ap-earlier/orders/subscription/earlier
  rest POST topics/persistent/staging/ap-earlier/orders '{"messages":[{"payload":"earlier"}]}'
  cat >cluster.yaml <<END
broker: pulsar
vendor: Apache Pulsar
version: $version
address: 127.0.0.1:$port
admin_address: 127.0.0.1:$admin_port
tenant: staging
ca_file: ca.pem
token_env: SECRET
END
}

snapshot() {
  rest GET admin/v2/tenants/staging
  rest GET admin/v2/namespaces/public
  rest GET admin/v2/namespaces/staging
  rest GET admin/v2/persistent/staging/ap-earlier/orders/stats |
    grep -oE '"(msgInCounter|msgOutCounter|msgBacklog)":[0-9]+'
}

check_broker() {
  grep -q "attested version $version" output/run/conformance.yaml || fail "no attested version"
  rejected 's/token_env.*/token_file: guest.jwt/' 'admin role of the tenant'
  rejected 's/^tenant.*/tenant: absent/' 'which must exist'
  rejected '/token_env/d' 'authentication failed'
  rejected 's/^version.*/version: 2.0.0/' "reports version $version"
}
