# Cases for auditing.rs. A case without `effects` audits every table, as the `state` check does.
# Steps in `run` use two connections, `a` and `b`. In `changes`, I7 is an INSERT for event 7,
# and a letter alone is a change without an event.

- name: partitions are created, attached and detached on demand
  schema: CREATE TABLE t (id text, day int) PARTITION BY LIST (day)
  effects: {t: id}
  run:
    - a: CREATE TABLE t1 PARTITION OF t FOR VALUES IN (1); INSERT INTO t VALUES ('e-0001', 1)
    - a: >
        CREATE TABLE t2 (LIKE t INCLUDING ALL); INSERT INTO t2 VALUES ('e-0002', 2);
        ALTER TABLE t ATTACH PARTITION t2 FOR VALUES IN (2); INSERT INTO t VALUES ('e-0003', 2)
    - a: ALTER TABLE t DETACH PARTITION t1 CONCURRENTLY
    - a: ALTER TABLE t ATTACH PARTITION t1 FOR VALUES IN (1)
    - a: >
        CREATE TABLE t3 PARTITION OF t FOR VALUES IN (3) PARTITION BY LIST (id);
        CREATE TABLE t3a PARTITION OF t3 DEFAULT; INSERT INTO t3a VALUES ('e-0004', 3)
  changes: I1 I2 I3 I4
  writes: {t: 4}
  total: 4

- name: an audited table becomes a partition
  schema: CREATE TABLE t (id text) PARTITION BY LIST (id); CREATE TABLE staged (id text)
  run:
    - a: INSERT INTO staged VALUES ('e-0001-u0000001'); ALTER TABLE t ATTACH PARTITION staged DEFAULT
    - a: INSERT INTO t VALUES ('e-0002-u0000001')
  changes: I1 D1 I1 I2
  writes: {t: 2}
  total: 2

- name: a table is filled and then truncated, altered, indexed or dropped in one transaction
  schema: CREATE TABLE staged (id text); CREATE TABLE t (id text)
  run:
    - a: >
        INSERT INTO staged VALUES ('e-0001-u0000001'); INSERT INTO t SELECT * FROM staged;
        TRUNCATE staged; ALTER TABLE t ADD n int; CREATE INDEX ON t (id); ALTER TABLE t
        ALTER id TYPE varchar(40); INSERT INTO t VALUES ('e-0002-u0000001', 1); DROP TABLE staged
  changes: I1 I1 D1 I2
  writes: {t: 2}

- name: TRUNCATE deletes the rows of partitions and of referring tables
  schema: >
    CREATE TABLE t (id text PRIMARY KEY) PARTITION BY LIST (id);
    CREATE TABLE t1 PARTITION OF t DEFAULT; CREATE TABLE lines (stored text REFERENCES t);
    CREATE TABLE empty (id text); INSERT INTO t VALUES ('e-0001-u0000001');
    INSERT INTO lines VALUES ('e-0001-u0000001')
  run:
    - a: BEGIN; TRUNCATE t CASCADE; ROLLBACK
    - a: TRUNCATE t, empty CASCADE
  changes: D1 D1
  writes: {t: 1, lines: 1, empty: 0}

- name: changes are in commit order, and open transactions do not block each other
  schema: CREATE TABLE t (id text)
  effects: {t: id}
  run:
    - a: BEGIN; INSERT INTO t VALUES ('e-0001')
    - b: CREATE TABLE other (id text); INSERT INTO t VALUES ('e-0002')
    - a: SAVEPOINT s; INSERT INTO t VALUES ('e-0009'); ROLLBACK TO s; COMMIT
    - a: BEGIN; SET CONSTRAINTS ALL IMMEDIATE; INSERT INTO t VALUES ('e-0003')
    - b: INSERT INTO t VALUES ('e-0004')
    - a: COMMIT
    - a: BEGIN; INSERT INTO t VALUES ('e-0009'); SET CONSTRAINTS ALL IMMEDIATE; ROLLBACK
    - a: INSERT INTO t VALUES ('e-0005'); SET CONSTRAINTS ALL IMMEDIATE; INSERT INTO t VALUES ('e-0006')
  changes: I2 I1 I4 I3 I5 I6

- name: serializable transactions do not conflict
  schema: CREATE TABLE t (id text)
  effects: {t: id}
  run:
    - a: BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT INTO t VALUES ('e-0001')
    - b: BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT INTO t VALUES ('e-0002')
    - a: INSERT INTO t VALUES ('e-0003'); CREATE TABLE x (id text)
    - b: INSERT INTO t VALUES ('e-0004'); CREATE TABLE y (id text); COMMIT
    - a: COMMIT
  changes: I2 I4 I1 I3

- name: lastval() is that of the service's sequence
  schema: CREATE TABLE t (n int GENERATED ALWAYS AS IDENTITY (START 500), id text)
  effects: {t: id}
  run:
    - a: INSERT INTO t (id) VALUES ('e-0001')
    - b: INSERT INTO t (id) VALUES ('e-0002'); DO $$ BEGIN ASSERT lastval() = 501; END $$
    - a: DO $$ BEGIN ASSERT lastval() = 500; END $$
  changes: I1 I2

- name: session settings and temporary tables do not reach the triggers
  schema: CREATE TABLE t (id bytea, body json)
  effects: {t: id}
  run:
    - a: SET bytea_output = escape
    - a: CREATE TEMP TABLE audit (n int); CREATE TEMP TABLE audit_queue (n int)
    - a: INSERT INTO t VALUES ('e-0001', E'"\\u0000"'); INSERT INTO audit VALUES (1)
    - a: DISCARD ALL
    - a: INSERT INTO t VALUES ('e-0002')
  changes: I1 I2

- name: non-standard string literals do not reach the triggers
  until: 18
  schema: CREATE TABLE t (id bytea, body json)
  effects: {t: id}
  run:
    - a: SET standard_conforming_strings = off; SET bytea_output = escape
    - a: INSERT INTO t VALUES ('e-0001', E'"\\u0000"')
  changes: I1

- name: disabling or dropping the triggers does not stop the audit
  schema: CREATE TABLE t (id text)
  effects: {t: id}
  run:
    - a: ALTER TABLE t DISABLE TRIGGER ALL; INSERT INTO t VALUES ('e-0001')
    - a: ALTER TABLE t ENABLE TRIGGER ALL; INSERT INTO t VALUES ('e-0002')
    - a: DROP TRIGGER "!ackproof_audit" ON t; INSERT INTO t VALUES ('e-0003')
  changes: I1 I2 I3

- name: tables are created, copied and renamed later
  schema: CREATE TABLE seed (id text PRIMARY KEY); INSERT INTO seed VALUES ('e-0001-u0000001')
  run:
    - a: CREATE TABLE t (id text, n int); INSERT INTO t VALUES ('e-0002-u0000001', 1)
    - a: UPDATE t SET n = 2
    - a: CREATE TABLE copied AS SELECT * FROM seed
    - a: >
        CREATE TABLE draft (id text REFERENCES seed INITIALLY DEFERRED);
        INSERT INTO draft SELECT * FROM seed; ALTER TABLE draft RENAME TO published
  changes: I2 U2 I1 I1 D1 I1
  writes: {seed: 0, t: 2, copied: 1, published: 1}

- name: a listed table is created again, and gets a child table
  schema: CREATE TABLE t (id text)
  effects: {t: id}
  run:
    - a: DROP TABLE t; CREATE TABLE t (id text); INSERT INTO t VALUES ('e-0001')
    - a: CREATE TABLE child () INHERITS (t); INSERT INTO child VALUES ('e-0002')
  changes: I1 I2

- name: an insert is recorded before the update that the service's trigger makes
  schema: >
    CREATE TABLE t (id text, n int);
    CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql
    AS $$ BEGIN UPDATE t SET n = 1; RETURN NULL; END $$;
    CREATE TRIGGER "Account" AFTER INSERT ON t FOR EACH ROW EXECUTE FUNCTION f()
  effects: {t: id}
  run:
    - a: INSERT INTO t VALUES ('e-0001')
  changes: I1 U1
  counts: {e-0001: 1}
  total: 1

- name: the service's deferred constraints and triggers still run at commit
  schema: >
    CREATE TABLE parent (id text PRIMARY KEY); CREATE TABLE t (id text);
    CREATE TABLE child (id text REFERENCES parent INITIALLY DEFERRED);
    CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql
    AS $$ BEGIN INSERT INTO t VALUES (NEW.id); RETURN NULL; END $$;
    CREATE CONSTRAINT TRIGGER late AFTER INSERT ON child INITIALLY DEFERRED
    FOR EACH ROW EXECUTE FUNCTION f()
  effects: {t: id, child: id}
  run:
    - a: BEGIN; INSERT INTO child VALUES ('e-0001'); INSERT INTO parent VALUES ('e-0001')
    - b: INSERT INTO t VALUES ('e-0002')
    - a: COMMIT
  changes: I2 I1 I1

- name: an update, an upsert and a delete are effects
  schema: >
    CREATE TABLE t (key int PRIMARY KEY, id text);
    INSERT INTO t VALUES (1, 'seed'), (2, 'e-0003')
  effects: {t: id}
  run:
    - a: UPDATE t SET id = 'e-0001' WHERE key = 1
    - a: INSERT INTO t VALUES (1, 'e-0002') ON CONFLICT (key) DO UPDATE SET id = excluded.id
    - a: UPDATE t SET id = id
    - a: DELETE FROM t WHERE key = 2
    - a: UPDATE t SET key = 3
  changes: U1 U2 D3 U2
  counts: {e-0001: 1, e-0002: 2, e-0003: 1, e-0004: 0}
  total: 3

- name: a MERGE is an effect
  since: 15
  schema: CREATE TABLE t (id text); INSERT INTO t VALUES ('seed')
  effects: {t: id}
  run:
    - a: MERGE INTO t USING (SELECT 1) s ON true WHEN MATCHED THEN UPDATE SET id = 'e-0001'
  changes: U1
  counts: {e-0001: 1}

- name: an update counts for the event that it adds to the row, and a heartbeat for none
  schema: CREATE TABLE t (a text, b text); CREATE TABLE beat (n int); INSERT INTO beat VALUES (0)
  run:
    - a: INSERT INTO t VALUES ('e-0001-u0000001')
    - a: UPDATE t SET b = 'e-0002-u0000001'
    - a: UPDATE beat SET n = n + 1
  changes: I1 U2 U
  counts: {e-0001: 1, e-0002: 1}
  total: 2

- name: an unlogged table is audited for the state check
  schema: CREATE UNLOGGED TABLE t (id text)
  run:
    - a: INSERT INTO t VALUES ('e-0001-u0000001')
  changes: I1
  writes: {t: 1}

- name: a virtual column is audited for the state check
  since: 18
  schema: CREATE TABLE t (body jsonb, id text GENERATED ALWAYS AS (body ->> 'id'))
  run:
    - a: INSERT INTO t VALUES ('{"id":"e-0001-u0000001"}')
  changes: I1
  writes: {t: 1}

- name: a stored generated column can be the id
  schema: CREATE TABLE t (body jsonb, id text GENERATED ALWAYS AS (body ->> 'id') STORED)
  effects: {t: id}
  run:
    - a: INSERT INTO t VALUES ('{"id":"e-0001"}')
  changes: I1

- name: a virtual id column is rejected
  since: 18
  schema: CREATE TABLE t (body jsonb, id text GENERATED ALWAYS AS (body ->> 'id'))
  effects: {t: id}
  error: is a virtual generated column

- name: an unlogged table is rejected
  schema: CREATE UNLOGGED TABLE t (id text)
  effects: {t: id}
  error: is unlogged

- name: a later unlogged partition is rejected
  schema: CREATE TABLE t (id text) PARTITION BY LIST (id)
  effects: {t: id}
  run:
    - a: CREATE UNLOGGED TABLE t1 PARTITION OF t DEFAULT
  error: t1 in `effects` is unlogged

- name: effects that leave with a partition are noticed
  schema: CREATE TABLE t (id text) PARTITION BY LIST (id); CREATE TABLE t1 PARTITION OF t DEFAULT
  effects: {t: id}
  run:
    - a: INSERT INTO t VALUES ('e-0001'); ALTER TABLE t DETACH PARTITION t1
  error: lost a row of event "e-0001"

- name: effects that are dropped with their table are noticed
  schema: CREATE TABLE t (id text, n int); INSERT INTO t VALUES ('e-0001')
  effects: {t: id}
  run:
    - a: UPDATE t SET n = 1; DROP TABLE t; CREATE TABLE t (id text)
  error: lost a row of event "e-0001"

- name: a renamed id column is noticed
  schema: CREATE TABLE t (id text)
  effects: {t: id}
  run:
    - a: ALTER TABLE t RENAME id TO other; INSERT INTO t VALUES ('e-0001')
  error: no longer exists

- name: a partition without effects can be dropped
  schema: >
    CREATE TABLE t (id text) PARTITION BY LIST (id); CREATE TABLE t1 PARTITION OF t DEFAULT;
    CREATE TABLE old PARTITION OF t FOR VALUES IN ('seed'); INSERT INTO t VALUES ('seed')
  effects: {t: id}
  run:
    - a: INSERT INTO t VALUES ('e-0001'); ALTER TABLE t DETACH PARTITION old; DROP TABLE old
  changes: I1

- name: ids of every type are recognized
  schema: >
    CREATE TABLE a (id char(12)); CREATE TABLE b (id numeric(14, 2)); CREATE TABLE c (id uuid);
    CREATE TABLE "D" ("Id" int)
  effects: {a: id, b: ID, c: id, '"D"': Id}
  run:
    - a: >
        INSERT INTO a VALUES ('e-0001'); INSERT INTO b VALUES (1770000002);
        INSERT INTO c VALUES ('e7e17000-0000-4000-8000-000000000003');
        INSERT INTO "D" VALUES (2130001004)
  changes: I1 I2 I3 I4
