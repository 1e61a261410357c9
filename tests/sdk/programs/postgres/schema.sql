-- The tables of tests/operations/postgres_helper.py.
CREATE TABLE orders (id serial);

-- A tenant can use only its own notes. A deferred trigger records the role and the search path of the commit.
CREATE ROLE tenant;
CREATE SCHEMA app;
CREATE TABLE app.notes (id serial, author text DEFAULT current_user, committer text);
ALTER TABLE app.notes ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON app.notes USING (author = current_user);
GRANT USAGE ON SCHEMA app TO tenant;
GRANT ALL ON app.notes, app.notes_id_seq TO tenant;
CREATE FUNCTION app.sign() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  UPDATE notes SET committer = current_user WHERE id = NEW.id;
  RETURN NULL;
END $$;
CREATE CONSTRAINT TRIGGER sign AFTER INSERT ON app.notes INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION app.sign();

-- This login has no privileges until it takes one of its roles.
CREATE ROLE gateway LOGIN NOINHERIT IN ROLE postgres, tenant;
