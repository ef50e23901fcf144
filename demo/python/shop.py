"""A small shop: FastAPI in front of SQLAlchemy, with one cache for all workers that survives a reload.

    export GEOLRU_LISTEN=127.0.0.1:7400 SHOP_DATABASE=sqlite:///shop.db
    python3 shop.py                                     # creates the table
    python3 -m gunicorn -c python:geolru.gunicorn -k uvicorn.workers.UvicornWorker -w 3 shop:app
    curl -i localhost:8000/products/1                   # the header X-Queries is 1, and from then on 0
    curl -X PUT 'localhost:8000/products/1?price=2.50'  # reaches every worker

`uvicorn --workers 3 shop:app` works too. After `kill -HUP` of the master, the new workers make no query.
"""
import decimal
import os
from collections.abc import Iterator

import fastapi
import pydantic
import sqlalchemy  # type: ignore
from sqlalchemy import orm

import geolru
import geolru.asgi

cache = geolru.Cache.from_env(capacity_bytes="64MiB", ttl="10m")
# FastAPI may end a request on another thread than it began on.
engine = sqlalchemy.create_engine(os.environ.get("SHOP_DATABASE", "sqlite:///shop.db"),
                                  connect_args={"check_same_thread": False})
products = sqlalchemy.Table(
    "products", sqlalchemy.MetaData(), sqlalchemy.Column("id", sqlalchemy.Integer, primary_key=True),
    sqlalchemy.Column("name", sqlalchemy.String), sqlalchemy.Column("cents", sqlalchemy.Integer))

app = fastapi.FastAPI()
app.router.lifespan_context = geolru.asgi.lifespan  # Since FastAPI 0.93, this is an argument of the app.


class Product(pydantic.BaseModel):
    id: int
    name: str
    price: decimal.Decimal


def request_session() -> Iterator[orm.Session]:
    with orm.Session(engine, info={"queries": 0}) as session:
        yield session


@cache.cached(ignore=["session"], refresh_after="5m", empty_ttl="10s")
def product(session: orm.Session, product_id: int) -> Product | None:
    """The session is mutable, so a refresh runs inside the request that finds it due."""
    session.info["queries"] += 1
    row = session.execute(products.select().where(products.c.id == product_id)).first()
    return Product(id=row.id, name=row.name, price=decimal.Decimal(row.cents) / 100) if row else None


@app.get("/products/{product_id}")
def read(product_id: int, response: fastapi.Response,
         session: orm.Session = fastapi.Depends(request_session)) -> Product:
    found = product(session, product_id)
    if found is None:
        raise fastapi.HTTPException(404, "There is no such product.")
    response.headers.update({"X-Worker": str(os.getpid()), "X-Queries": str(session.info["queries"])})
    return found


@app.put("/products/{product_id}")
def set_price(product_id: int, price: decimal.Decimal,
              session: orm.Session = fastapi.Depends(request_session)) -> None:
    session.execute(products.update().where(products.c.id == product_id).values(cents=round(price * 100)))
    session.commit()
    product.invalidate(product_id=product_id)  # Only after the commit.


def create_products() -> None:
    products.drop(engine, checkfirst=True)
    products.create(engine)
    with engine.begin() as connection:
        connection.execute(products.insert(), [
            {"id": number, "name": f"Product {number}", "cents": 100 * number} for number in range(1, 101)])


if __name__ == "__main__":
    create_products()
