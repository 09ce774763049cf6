//! The tables in which migration tools record their work. A tool creates its table before the
//! first migration, which may therefore use it.

/// A name and its columns.
pub(super) type HistoryTable = (&'static str, &'static str);

pub(super) const DIESEL: HistoryTable = (
    "__diesel_schema_migrations",
    "version varchar(50) PRIMARY KEY, run_on timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP",
);
pub(super) const FLYWAY: HistoryTable = (
    "flyway_schema_history",
    "installed_rank int PRIMARY KEY, version varchar(50), description varchar(200), \
     type varchar(20), script varchar(1000), checksum int, installed_by varchar(100), \
     installed_on timestamp DEFAULT now(), execution_time int, success boolean",
);
pub(super) const SQLX: HistoryTable = (
    "_sqlx_migrations",
    "version bigint PRIMARY KEY, description text, installed_on timestamptz DEFAULT now(), \
     success boolean, checksum bytea, execution_time bigint",
);
pub(super) const PRISMA: HistoryTable = (
    "_prisma_migrations",
    "id varchar(36) PRIMARY KEY, checksum varchar(64), finished_at timestamptz, \
     migration_name varchar(255), logs text, rolled_back_at timestamptz, \
     started_at timestamptz DEFAULT now(), applied_steps_count int DEFAULT 0",
);
pub(super) const GOOSE: HistoryTable = (
    "goose_db_version",
    "id serial PRIMARY KEY, version_id bigint, is_applied boolean, tstamp timestamp DEFAULT now()",
);
pub(super) const GOLANG_MIGRATE: HistoryTable =
    ("schema_migrations", "version bigint PRIMARY KEY, dirty boolean");
pub(super) const DBMATE: HistoryTable = ("schema_migrations", "version varchar PRIMARY KEY");
