"""Keystone in two regions: removed roles and disabled projects must make tokens invalid in both.

Keystone deletes single rows from its cache. It invalidates a whole group of keys by setting the group's
generation key to a random value, which is part of every key in the group.
"""
import contextlib
import dataclasses
import pathlib
import secrets
import sqlite3

from regions import NAMES, SWEEP_SECONDS, expect, settles
from rig import reserved_port
from web import Browser, execute, serve

PASSWORD = "not-a-secret"
SETTINGS = """
[DEFAULT]
use_stderr = true
[database]
connection = sqlite:///{folder}/keystone.db
[identity]
password_hash_rounds = 4
[fernet_tokens]
key_repository = {folder}/keys
[fernet_receipts]
key_repository = {folder}/keys
[credential]
key_repository = {folder}/keys
"""


@dataclasses.dataclass
class Grant:
    """The paths of a project and of a user's only role in it, and that user's token for the project."""
    project: str
    role: str
    token: str


class Keystone:
    @staticmethod
    def install():
        return pathlib.Path("/usr/bin")

    def __init__(self, stack, programs, folder, recipe, regions):
        self.regions = regions
        common = folder / "keystone.conf"
        common.write_text(SETTINGS.format(folder=folder), "utf-8")
        (folder / "keys").mkdir(mode=0o700)
        manage = [programs / "keystone-manage", "--config-file", common]
        execute([*manage, "db_sync"])
        # Without a write-ahead log, an open read of one process blocks the writes of the other.
        with contextlib.closing(sqlite3.connect(folder / "keystone.db")) as database:
            database.execute("PRAGMA journal_mode = WAL")
        owner = ["--keystone-user", folder.owner(), "--keystone-group", folder.group()]
        execute([*manage, "fernet_setup", *owner])
        execute([*manage, "bootstrap", "--bootstrap-password", PASSWORD])

        self.sites = self.eu, self.us = [stack.enter_context(reserved_port()) for _ in NAMES]
        for name, port, server in zip(NAMES, self.sites, regions.servers):
            own = folder / f"{name}.conf"
            own.write_text(recipe.for_application(server), "utf-8")
            serve(stack, [programs / "keystone-wsgi-public", "--host", "127.0.0.1", "--port", port, "--",
                          "--config-file", common, "--config-file", own], port, folder / f"{name}.log")
        self.admin = Browser(headers={"X-Auth-Token": self.log_in("admin")})

    def log_in(self, name):
        """Returns a token of a user for the project of the same name."""
        named = {"name": name, "domain": {"id": "default"}}
        identity = {"methods": ["password"], "password": {"user": {**named, "password": PASSWORD}}}
        reply = Browser().request(self.eu, "POST", "/v3/auth/tokens", allowed=[201],
                                  document={"auth": {"identity": identity, "scope": {"project": named}}})
        return reply.headers["X-Subject-Token"]

    def create(self, kind, **fields):
        reply = self.admin.request(self.eu, "POST", f"/v3/{kind}s", document={kind: fields}, allowed=[201])
        return reply.json()[kind]["id"]

    def new_grant(self):
        """Returns a grant whose token both regions have accepted, and so have cached."""
        name = secrets.token_hex(4)
        project = f"/v3/projects/{self.create('project', name=name, domain_id='default')}"
        user = self.create("user", name=name, domain_id="default", password=PASSWORD)
        role = f"{project}/users/{user}/roles/{self.create('role', name=name)}"
        self.admin.request(self.eu, "PUT", role, allowed=[204])
        grant = Grant(project, role, self.log_in(name))
        self.token_settles(grant, "accepted", within=10)
        return grant

    def verdict(self, site, grant):
        reply = self.admin.request(site, "GET", "/v3/auth/tokens?nocatalog", allowed=[200, 401, 404],
                                   headers={"X-Subject-Token": grant.token})
        return {200: "accepted", 404: "refused", 401: "not checked"}[reply.status]

    def token_settles(self, grant, verdict, within):
        return settles("the token", lambda site: self.verdict(site, grant), self.sites, verdict, within)

    def remove_role(self, site, grant):
        self.admin.request(site, "DELETE", grant.role, allowed=[204])
        expect("the token in the region that removed its role", self.verdict(site, grant), "refused")

    def checks(self):
        return [self.a_removed_role_is_gone_in_both_regions]

    def checks_with_cut(self):
        return [self.roles_that_are_removed_during_a_cut_are_gone_after_it,
                self.a_project_stays_disabled_if_a_server_is_lost_during_a_cut]

    def a_removed_role_is_gone_in_both_regions(self):
        grant = self.new_grant()
        self.remove_role(self.eu, grant)
        return self.token_settles(grant, "refused", within=10)

    def roles_that_are_removed_during_a_cut_are_gone_after_it(self, tail):
        grants = [self.new_grant(), self.new_grant()]
        with self.regions.cut(tail):
            self.remove_role(self.eu, grants[0])
            expect("the token beyond the cut", self.verdict(self.us, grants[0]), "accepted")
            self.remove_role(self.us, grants[1])
        return settles("the pair of tokens", lambda site: [self.verdict(site, each) for each in grants],
                       self.sites, ["refused", "refused"], SWEEP_SECONDS)

    def a_project_stays_disabled_if_a_server_is_lost_during_a_cut(self, tail):
        """The empty server gets new generation keys, which win later. No DEL names the rows under them."""
        grant = self.new_grant()
        with self.regions.cut(tail):
            self.regions.replace_server(1)
            expect("the token on the empty server", self.verdict(self.us, grant), "accepted")
            self.admin.request(self.eu, "PATCH", grant.project, document={"project": {"enabled": False}})
            expect("the token in the region that disabled it", self.verdict(self.eu, grant), "refused")
            expect("the token beyond the cut", self.verdict(self.us, grant), "accepted")
        return self.token_settles(grant, "refused", SWEEP_SECONDS)
