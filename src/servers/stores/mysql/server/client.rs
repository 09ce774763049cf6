//! The runner's own connection to the server, with the credentials of its Compose service.

use std::collections::BTreeMap;
use std::time::Duration;

use sqlx::mysql::{
    MySqlConnectOptions, MySqlConnection, MySqlDatabaseError, MySqlRow, MySqlSslMode,
};
use sqlx::{AssertSqlSafe, Column, ConnectOptions, Executor, Row};
use tokio::time::error::Elapsed;
use tokio::time::timeout;

use crate::servers::effects::postgres::queries::{QueriedRow, QueryOutcome};
use crate::servers::stores::StoreServer;
use crate::wire::primitives::lossy_string;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
const QUERY_TIMEOUT: Duration = Duration::from_secs(300);
/// The project may have set other defaults. Only MySQL 8 and later run the versioned comment; they
/// would cache the time of a table's last change for a day.
const SESSION_SETTINGS: &str = "\
    SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ;
    SET sql_mode = '', autocommit = 1, completion_type = 0, lock_wait_timeout = 30,
        wait_timeout = 86400 /*!80003 , information_schema_stats_expiry = 0 */";

/// The values of a row in the text protocol, which has every digit of a number or time.
pub(super) type RawRow = Vec<Option<Vec<u8>>>;

#[derive(Debug, thiserror::Error)]
pub(super) enum ReadError {
    #[error("{0}; set MYSQL_ROOT_PASSWORD, or MYSQL_USER and MYSQL_PASSWORD, on this service")]
    Login(sqlx::Error),
    #[error("its login sees no table in database `{0}`; set MYSQL_ROOT_PASSWORD on this service")]
    HiddenDatabase(String),
    #[error("cannot advance the AUTO_INCREMENT of {table}: {cause}")]
    AutoIncrement { table: String, cause: Box<Self> },
    #[error("the server did not answer in time")]
    Timeout(#[from] Elapsed),
    #[error("the server returned an unexpected result")]
    UnexpectedResult,
    #[error(transparent)]
    Query(#[from] sqlx::Error),
    #[error(transparent)]
    Task(#[from] tokio::task::JoinError),
}

impl ReadError {
    pub(crate) fn server_error_number(&self) -> Option<u16> {
        let Self::Query(sqlx::Error::Database(error)) = self else { return None };
        error.try_downcast_ref::<MySqlDatabaseError>().map(MySqlDatabaseError::number)
    }
}

pub(super) struct Client(MySqlConnection);

impl Client {
    pub(crate) async fn connect(server: &StoreServer) -> Result<Self, ReadError> {
        let mut first_error = None;
        for options in connection_options(server) {
            match timeout(CONNECT_TIMEOUT, options.connect()).await? {
                Ok(connection) => {
                    let mut client = Self(connection);
                    client.rows(SESSION_SETTINGS).await?;
                    return Ok(client);
                }
                Err(error) => first_error = first_error.or(Some(error)),
            }
        }
        Err(first_error.map_or(ReadError::UnexpectedResult, ReadError::Login))
    }

    pub(crate) async fn rows(&mut self, sql: &str) -> Result<Vec<RawRow>, ReadError> {
        let query = self.0.fetch_all(AssertSqlSafe(sql.to_owned()));
        let rows = timeout(QUERY_TIMEOUT, query).await??;
        Ok(rows.iter().map(raw_values).collect::<Result<_, _>>()?)
    }

    /// For a user's query, whose errors are a result too.
    pub(crate) async fn outcome_of(&mut self, sql: &str) -> Result<QueryOutcome, ReadError> {
        let query = self.0.fetch_all(AssertSqlSafe(sql.to_owned()));
        match timeout(QUERY_TIMEOUT, query).await? {
            Ok(rows) => {
                Ok(QueryOutcome::Rows(rows.iter().map(named_texts).collect::<Result<_, _>>()?))
            }
            Err(sqlx::Error::Database(error)) => Ok(QueryOutcome::Refused {
                sql_state: error.code().unwrap_or_default().into_owned(),
                message: error.message().to_owned(),
            }),
            Err(other) => Err(other.into()),
        }
    }

    /// NULL is an empty string.
    pub(crate) async fn texts<const N: usize>(
        &mut self,
        sql: &str,
    ) -> Result<Vec<[String; N]>, ReadError> {
        let rows = self.rows(sql).await?;
        let to_texts = |row: RawRow| {
            let values = <[_; N]>::try_from(row).map_err(|_| ReadError::UnexpectedResult)?;
            Ok(values.map(|value: Option<Vec<u8>>| lossy_string(&value.unwrap_or_default())))
        };
        rows.into_iter().map(to_texts).collect()
    }
}

fn raw_values(row: &MySqlRow) -> Result<RawRow, sqlx::Error> {
    (0..row.len()).map(|index| row.try_get_unchecked::<Option<Vec<u8>>, _>(index)).collect()
}

fn named_texts(row: &MySqlRow) -> Result<QueriedRow, sqlx::Error> {
    let names = row.columns().iter().map(|column| column.name().to_owned());
    let texts = raw_values(row)?.into_iter().map(|value| value.as_deref().map(lossy_string));
    Ok(names.zip(texts).collect())
}

/// A variable of the images of MariaDB and MySQL, by its name without their prefix.
pub(super) fn setting<'a>(variables: &'a BTreeMap<String, String>, name: &str) -> Option<&'a str> {
    let values = ["MARIADB", "MYSQL"].map(|prefix| variables.get(&format!("{prefix}_{name}")));
    values.into_iter().flatten().map(String::as_str).find(|value| !value.is_empty())
}

/// Users with their passwords. The administrator is first, because it sees every database.
fn logins(variables: &BTreeMap<String, String>) -> Vec<(&str, Option<&str>)> {
    let get = |name: &str| setting(variables, name);
    let mut logins = vec![(get("ROOT_USER").unwrap_or("root"), get("ROOT_PASSWORD"))];
    logins.extend(get("USER").map(|user| (user, get("PASSWORD"))));
    logins
}

pub(super) fn passwords(variables: &BTreeMap<String, String>) -> Vec<&str> {
    logins(variables).into_iter().filter_map(|(_, password)| password).collect()
}

/// A user may be limited to the loopback, and an old server may share no cipher with rustls.
fn connection_options(server: &StoreServer) -> Vec<MySqlConnectOptions> {
    let mut all = Vec::new();
    for (user, password) in logins(&server.variables) {
        let mut login = MySqlConnectOptions::new().username(user).disable_statement_logging();
        if let Some(password) = password {
            login = login.password(password);
        }
        for tls in [MySqlSslMode::Preferred, MySqlSslMode::Disabled] {
            for address in [server.local_address, server.address] {
                let host = address.ip().to_string();
                all.push(login.clone().host(&host).port(address.port()).ssl_mode(tls));
            }
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logins_come_from_the_variables_of_either_image() {
        let variables = [
            ("MARIADB_ROOT_PASSWORD", ""),
            ("MYSQL_ROOT_PASSWORD", "first"),
            ("MARIADB_USER", "shop"),
            ("MARIADB_PASSWORD", "second"),
        ];
        let variables = BTreeMap::from(variables.map(|(name, value)| (name.into(), value.into())));
        assert_eq!(logins(&variables), [("root", Some("first")), ("shop", Some("second"))]);
        assert_eq!(logins(&BTreeMap::new()), [("root", None)]);
    }
}
