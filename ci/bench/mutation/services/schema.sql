CREATE TABLE inbox (id text PRIMARY KEY);
CREATE TABLE entries (id text NOT NULL, customer text NOT NULL, cents bigint NOT NULL);
CREATE TABLE payments (id text PRIMARY KEY, customer text NOT NULL, cents bigint NOT NULL);
CREATE TABLE balances (customer text PRIMARY KEY, cents bigint NOT NULL);
CREATE TABLE outbox (position bigserial PRIMARY KEY, customer text NOT NULL, body text NOT NULL);
