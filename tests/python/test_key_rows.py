"""Rows with the same primary key in different databases share no results."""
import pytest
import sqlalchemy
import sqlalchemy.orm
from sqlalchemy.pool import NullPool

from support import output_of, python

DJANGO = """
    import asyncio, django, django.conf, geolru
    aliases = ("default", "acme", "replica")
    django.conf.settings.configure(DATABASES={
        alias: {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"} for alias in aliases})
    django.setup()
    from django.db import connections, models
    cache = geolru.Cache()

    class User(models.Model):
        name = models.TextField()

        class Meta:
            app_label = "shop"

        @cache.cached(version=2)
        def greeting(self):
            return self.name

    @cache.cached(copy=False)
    def names(*users):
        return [user.name for user in users]

    for alias in aliases:
        with connections[alias].schema_editor() as editor:
            editor.create_model(User)
        User.objects.using(alias).bulk_create([User(1, alias), User(2, "other")])
    default, acme, replica = users = [User.objects.using(alias).get(pk=1) for alias in aliases]
    other = User.objects.using("acme").get(pk=2)
"""


def test_rows_of_django_are_known_by_their_alias_and_invalidated_for_all():
    output_of(python(DJANGO + """
    assert default.greeting.cache_key() == "__main__.User.greeting(__main__.User<1>)#v2"
    other.greeting()
    for invalidate in (acme.greeting.invalidate, User(pk=1).greeting.invalidate,
                       lambda: asyncio.run(default.greeting.ainvalidate())):
        assert tuple(user.greeting() for user in users) == aliases
        invalidate()
        assert list(cache) == [other.greeting.cache_key()]

    for count in (1, 2, 50):  # The last has too many combinations to list.
        assert names(acme, *[replica] * count) == ["acme", *["replica"] * count]
        assert names(replica, *[acme] * count) == ["replica", *["acme"] * count]
        names.invalidate(*[default] * (count + 1))
        assert list(cache) == [other.greeting.cache_key()]
    """))


@pytest.mark.parametrize("by_binds", [False, True])
def test_rows_of_a_second_engine_are_refused_unless_a_token_names_it(cache, tmp_path, by_binds):
    class User(sqlalchemy.orm.declarative_base()):
        __tablename__ = "users"
        id = sqlalchemy.Column(sqlalchemy.Integer, primary_key=True)
        name = sqlalchemy.Column(sqlalchemy.String)

    class Page:
        def __init__(self, user):
            self.user = user

        @cache.cached
        def greeting(self):
            return self.user.name

    def greeting_at(tenant, token=None):
        engine = sqlalchemy.create_engine(f"sqlite:///{tmp_path}/{tenant}", poolclass=NullPool)
        User.metadata.create_all(engine)
        with sqlalchemy.orm.Session(**{"binds": {User: engine}} if by_binds else {"bind": engine}) as session:
            session.merge(User(id=1, name=tenant))
            session.commit()
            session.expunge_all()
            query = sqlalchemy.select(User).execution_options(identity_token=token)
            return Page(session.scalars(query).one()).greeting()

    assert greeting_at("acme") == greeting_at("acme") == "acme"
    for tenant in ("globex", "acme"):  # Another process may have begun with the other tenant.
        with pytest.raises(TypeError, match=r"self\.user .* several databases.*identity_token"):
            greeting_at(tenant)
    if int(sqlalchemy.__version__.partition(".")[0]) >= 2:
        assert [greeting_at(tenant, tenant) for tenant in ("acme", "globex")] == ["acme", "globex"]


def test_set_and_refresh_leave_no_old_result_for_another_alias():
    output_of(python(DJANGO + """
    @cache.cached
    async def awaited(user):
        return user.name

    for count in (1, 2, 50):
        primaries, replicas = [default] * count, [replica] * count
        for replace in (lambda: names.refresh(*primaries), lambda: names.set(["default"], *primaries)):
            names(*replicas), names(other)
            replace()
            assert set(cache) == {names.cache_key(*primaries), names.cache_key(other)}
            replica.name += "!"
            assert names(*replicas) == [replica.name] * count
        names.invalidate_all()

    asyncio.run(awaited(replica))
    asyncio.run(awaited.refresh(default))
    assert list(cache) == [awaited.cache_key(default)]
    """))


def test_another_driver_or_password_is_no_other_database(cache):
    class User(sqlalchemy.orm.declarative_base()):
        __tablename__ = "users"
        id = sqlalchemy.Column(sqlalchemy.Integer, primary_key=True)

    @cache.cached
    def number(user):
        return user.id

    def number_at(url):
        engine = sqlalchemy.create_engine("sqlite://")
        User.metadata.create_all(engine)
        engine.url = sqlalchemy.engine.make_url(url)
        with sqlalchemy.orm.Session(engine) as session:
            user = session.merge(User(id=1))
            session.flush()
            return number(user)

    assert number_at("postgresql://app:old@db/shop") == number_at("postgresql+asyncpg://app:new@db/shop") == 1
    with pytest.raises(TypeError, match="several databases"):
        number_at("postgresql://app:new@db/other")
