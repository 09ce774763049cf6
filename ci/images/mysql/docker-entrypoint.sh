#!/bin/bash
# Takes a command (`mysqld ...`, or its options alone), /docker-entrypoint-initdb.d, and
# MYSQL_ROOT_PASSWORD, _ALLOW_EMPTY_PASSWORD, _RANDOM_ROOT_PASSWORD, _ROOT_HOST, _DATABASE, _USER
# and _PASSWORD, as the official image does. Fills an empty data directory and becomes the server.
set -euo pipefail
shopt -s nullglob

case ${1-} in -*) set -- mysqld "$@" ;; esac
if [ "${1-}" != mysqld ] || [ -d /var/lib/mysql/mysql ]; then exec "$@"; fi

# value NAME: the variable NAME, or the content of the file that NAME_FILE names.
value() {
  local file=${1}_FILE
  if [ -n "${!file-}" ]; then cat "${!file}"; else printf %s "${!1-}"; fi
}

literal() {
  local escaped=${1//\\/\\\\}
  printf "'%s'" "${escaped//\'/\'\'}"
}

print_accounts() {
  local root account name="\`${database//\`/\`\`}\`"
  root=root@$(literal "${MYSQL_ROOT_HOST:-%}")
  account=$(literal "$user")
  echo 'SET sql_log_bin = 0;'
  echo "ALTER USER root@localhost IDENTIFIED BY $(literal "$root_password");"
  echo "CREATE USER IF NOT EXISTS $root IDENTIFIED BY $(literal "$root_password");"
  echo "GRANT ALL ON *.* TO $root WITH GRANT OPTION;"
  [ -z "$database" ] || echo "CREATE DATABASE IF NOT EXISTS $name;"
  if [ -n "$user" ] && [ -n "$password" ]; then
    echo "CREATE USER $account IDENTIFIED BY $(literal "$password");"
    [ -z "$database" ] || echo "GRANT ALL ON $name.* TO $account;"
  fi
}

run_sql() { MYSQL_PWD=$root_password mysql --user=root ${database:+"--database=$database"}; }

database=$(value MYSQL_DATABASE)
user=$(value MYSQL_USER)
password=$(value MYSQL_PASSWORD)
root_password=$(value MYSQL_ROOT_PASSWORD)
[ -z "${MYSQL_RANDOM_ROOT_PASSWORD-}" ] || root_password=$(head -c 24 /dev/urandom | base64)
if [ -z "$root_password${MYSQL_ALLOW_EMPTY_PASSWORD-}" ]; then
  echo 'set MYSQL_ROOT_PASSWORD, MYSQL_ALLOW_EMPTY_PASSWORD or MYSQL_RANDOM_ROOT_PASSWORD' >&2
  exit 1
fi

cp -a --sparse=always /var/lib/mysql-template/. /var/lib/mysql
accounts=/var/lib/mysql/accounts.sql
print_accounts >"$accounts"
scripts=(/docker-entrypoint-initdb.d/*)
[ ${#scripts[@]} != 0 ] || exec "$@" --init-file="$accounts"

"$@" --init-file="$accounts" --daemonize --skip-networking
for script in "${scripts[@]}"; do
  case $script in
    *.sql) run_sql <"$script" ;;
    *.sql.gz) gunzip -c "$script" | run_sql ;;
    *.sh) bash "$script" ;;
  esac
done
MYSQL_PWD=$root_password mysqladmin --user=root shutdown
exec "$@"
