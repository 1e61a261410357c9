"""The PostgreSQL server at DATABASE_URL, or else SQLite in .data/."""

import os
import re
import sys
from pathlib import Path

from sqlalchemy import Engine, create_engine, text
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column, sessionmaker

sessions = sessionmaker()


class Base(DeclarativeBase):
    pass


class Charge(Base):
    __tablename__ = "charges"

    id: Mapped[str] = mapped_column(primary_key=True)
    order_id: Mapped[str]
    cents: Mapped[int]
    refunded: Mapped[bool] = mapped_column(default=False)


def connect() -> Engine:
    """Creates the missing tables, and binds `sessions` to the database."""
    url = os.environ.get("DATABASE_URL")
    if not url:
        Path(".data").mkdir(exist_ok=True)
        url = "sqlite:///.data/shop.db?timeout=60"  # writers wait for each other
        print("DATABASE_URL is not set; using SQLite in .data/", file=sys.stderr)
    engine = create_engine(re.sub("^postgres(ql)?:", "postgresql+psycopg:", url), pool_pre_ping=True)
    with engine.begin() as connection:
        # Several processes can start at once.
        lock = "BEGIN IMMEDIATE" if engine.name == "sqlite" else "SELECT pg_advisory_xact_lock(hashtext('schema'))"
        connection.execute(text(lock))
        Base.metadata.create_all(connection)
    sessions.configure(bind=engine)
    return engine
