CREATE TABLE commands (
    id text PRIMARY KEY,
    item text NOT NULL,
    refused boolean NOT NULL DEFAULT false
);

-- wallets.py
CREATE TABLE accounts (id text PRIMARY KEY, cents bigint NOT NULL);
CREATE TABLE cards (id text PRIMARY KEY, points bigint NOT NULL, version int NOT NULL);
CREATE TABLE invoices (id text PRIMARY KEY, account text NOT NULL, number int NOT NULL);
INSERT INTO accounts VALUES ('ACC-1', 5000), ('ACC-2', 1000), ('ACC-3', 3000), ('ACC-4', 0);
INSERT INTO cards VALUES ('CARD-1', 0, 0);

-- clinic.py
CREATE TABLE doctors (id text PRIMARY KEY, ward text NOT NULL, on_call boolean NOT NULL);
CREATE TABLE patients (name text NOT NULL);
CREATE TABLE rooms (id text PRIMARY KEY, free_beds int NOT NULL);
CREATE TABLE checklists (id text PRIMARY KEY, steps int NOT NULL);
INSERT INTO doctors VALUES ('U-1', 'WARD-1', true), ('U-2', 'WARD-1', true);
INSERT INTO rooms VALUES ('ROOM-1', 4);
INSERT INTO checklists VALUES ('LIST-1', 0);

-- shipping.py
CREATE TABLE orders (id text PRIMARY KEY, reference text NOT NULL);
CREATE TABLE payments (id text PRIMARY KEY, reference text NOT NULL);
CREATE TABLE shipments (reference text PRIMARY KEY);
