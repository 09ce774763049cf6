-- Changes seeded tables in every way, and asserts what fixtures/embedded/sql/seeds.sql reports.
-- The unit's schema and role are `seeded`.
SET ROLE seeded;
SET search_path = public;
CREATE TABLE plain AS
SELECT n, timestamptz '2020-01-01' AS at, interval '1 day' AS span FROM generate_series(1, 20) n;
CREATE TABLE copies AS SELECT n % 2 AS n, json '{"a": 1}' AS "odd %s name" FROM plain;
CREATE TABLE parted (LIKE plain) PARTITION BY RANGE (n);
CREATE TABLE low PARTITION OF parted FOR VALUES FROM (0) TO (10);
CREATE TABLE high PARTITION OF parted DEFAULT;
INSERT INTO parted TABLE plain;
CREATE TABLE reloaded AS TABLE plain;
CREATE TABLE emptied AS TABLE plain;
CREATE TABLE rewritten AS TABLE plain;
CREATE TABLE widened AS TABLE plain;
CREATE TABLE unwatched AS TABLE plain;
CREATE TABLE small AS TABLE plain LIMIT 10;
RESET ROLE;
SELECT seeded.track_seeds(10);

SET ROLE seeded;
SET TimeZone = 'Asia/Tokyo';
SET IntervalStyle = iso_8601;
TRUNCATE reloaded, emptied;
INSERT INTO reloaded SELECT * FROM plain WHERE n > 1;
UPDATE plain SET n = n + 100 WHERE n IN (1, 2);
UPDATE plain SET n = 201 WHERE n = 101;
UPDATE plain SET n = 2 WHERE n = 102;
DELETE FROM plain WHERE n = 3;
BEGIN;
DELETE FROM plain;
ROLLBACK;
VACUUM FULL FREEZE plain;
DELETE FROM copies WHERE ctid IN (SELECT ctid FROM copies WHERE n = 1 LIMIT 3);
INSERT INTO copies SELECT * FROM copies WHERE n = 1 LIMIT 1;
UPDATE parted SET n = 50 WHERE n = 1;
ALTER TABLE rewritten ALTER n TYPE integer USING n + 1;
ALTER TABLE widened ADD more integer DEFAULT 1;
ALTER TABLE unwatched DISABLE TRIGGER USER;
UPDATE unwatched SET n = 0 WHERE n = 1;
RESET ROLE;
SET TimeZone = 'UTC';
RESET IntervalStyle;

CREATE FUNCTION pg_temp.changes(root regclass) RETURNS text LANGUAGE sql AS $$
    SELECT CASE WHEN NOT is_complete THEN 'unknown' ELSE (
        SELECT string_agg(coalesce(sign || n, 'too many'), ' ' ORDER BY n::integer)
        FROM seeded.seed_changes(root, 5, (SELECT written FROM seeded.seed_summary(root))),
        LATERAL (SELECT CASE WHEN is_removed THEN '-' ELSE '+' END AS sign,
                        "values"[array_position(paths, 'n')] AS n) change) END
    FROM seeded.seed_summary(root)
$$;

DO $$
BEGIN
    ASSERT pg_temp.changes('plain') = '-1 -3 +201';
    ASSERT pg_temp.changes('copies') = '-1 -1';
    ASSERT pg_temp.changes('parted') = '-1 +50';
    ASSERT pg_temp.changes('reloaded') = '-1';
    ASSERT pg_temp.changes('emptied') = 'too many';
    ASSERT pg_temp.changes('rewritten') = 'unknown';
    ASSERT pg_temp.changes('widened') = 'unknown';
    ASSERT pg_temp.changes('unwatched') = 'unknown';
    ASSERT NOT EXISTS (SELECT FROM seeded.seed_summary('small'));
    ASSERT (SELECT count(DISTINCT digests) = 2 FROM seeded.seeds);
    DROP TABLE low;
    ASSERT pg_temp.changes('parted') = 'unknown';
END
$$;
SELECT 'all assertions hold';
