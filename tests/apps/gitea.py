"""Gitea in two regions: a logout must be final in both.

Gitea stores the session again after every page. A page in a region that has not yet heard of the logout
therefore sets the session after its DEL.
"""
import os
import re

from packages import environment_from_conda_forge
from regions import NAMES, expect, settles
from rig import Failed, reserved_port
from web import Browser, execute, serve

PASSWORD = "not-a-secret"
RACES = 8
SETTINGS = """
RUN_USER = {user}
I_AM_BEING_UNSAFE_RUNNING_AS_ROOT = true
WORK_PATH = {folder}/{name}
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = {port}
ROOT_URL = http://127.0.0.1:{port}/
DISABLE_SSH = true
OFFLINE_MODE = true
[database]
DB_TYPE = sqlite3
PATH = {folder}/gitea.db
SQLITE_TIMEOUT = 10000
[repository]
ROOT = {folder}/repositories
[security]
INSTALL_LOCK = true
SECRET_KEY = not-a-secret
PASSWORD_HASH_ALGO = pbkdf2
[oauth2]
ENABLED = false
JWT_SECRET = bm90LWEtc2VjcmV0LW5vdC1hLXNlY3JldC1ub3QtYS0
[cron.update_checker]
ENABLED = false
[picture]
DISABLE_GRAVATAR = true
ENABLE_FEDERATED_AVATAR = false
[mirror]
ENABLED = false
[actions]
ENABLED = false
"""


class Gitea:
    @staticmethod
    def install():
        return environment_from_conda_forge("gitea", "gitea=1.25") / "bin"

    def __init__(self, stack, programs, folder, recipe, regions):
        self.regions = regions
        self.sites = self.eu, self.us = [stack.enter_context(reserved_port()) for _ in NAMES]
        variables = {"HOME": str(folder), "USER": folder.owner(), "PATH": f"{programs}:{os.environ['PATH']}"}
        for name, port, server in zip(NAMES, self.sites, regions.servers):
            (folder / name).mkdir()
            settings = folder / f"{name}.ini"
            settings.write_text(SETTINGS.format(user=folder.owner(), folder=folder, name=name, port=port)
                                + recipe.for_application(server), "utf-8")
            gitea = [programs / "gitea", "--config", settings]
            if port == self.eu:
                execute([*gitea, "migrate"], variables)
                execute([*gitea, "admin", "user", "create", "--username", "ada", "--password", PASSWORD,
                         "--email", "ada@example.com", "--must-change-password=false"], variables)
            serve(stack, [*gitea, "web"], port, folder / f"{name}.log", variables)

    def log_in(self):
        """Returns a browser that has seen a page of its user in both regions, and its token against CSRF."""
        browser = Browser()
        browser.request(self.eu, "POST", "/user/login", form={"user_name": "ada", "password": PASSWORD},
                        allowed=[303])
        page = browser.request(self.eu, "GET", "/user/settings")
        self.regions.wait_until_caught_up()
        expect("the login in the other region", self.is_logged_in(browser.cookies, self.us), True)
        return browser, re.search(r'name="_csrf" value="([^"]+)"', page.text)[1]

    def log_out(self, browser, token):
        """Returns the cookies from before the logout, which another tab may still send."""
        cookies = dict(browser.cookies)
        browser.request(self.eu, "POST", "/user/logout", form={"_csrf": token}, allowed=[200, 303])
        return cookies

    def is_logged_in(self, cookies, site):
        return Browser(cookies).request(site, "GET", "/user/settings", allowed=[200, 303]).status == 200

    def logouts_settle(self, sessions):
        def count(site):
            return sum(self.is_logged_in(cookies, site) for cookies in sessions)
        self.regions.wait_until_caught_up()
        return settles(f"the number of live sessions of {len(sessions)}", count, self.sites, 0, within=0)

    def checks(self):
        return [self.a_logout_holds_in_both_regions, self.a_page_in_the_other_region_undoes_no_logout]

    def checks_with_cut(self):
        return [self.a_page_beyond_a_cut_undoes_no_logout]

    def a_logout_holds_in_both_regions(self):
        self.logouts_settle([self.log_out(*self.log_in())])

    def a_page_in_the_other_region_undoes_no_logout(self):
        """Only a page that overtakes the DEL counts, so a busy machine needs more attempts."""
        overtaken = []
        for attempt in range(1, 5 * RACES):
            cookies = self.log_out(*self.log_in())
            if self.is_logged_in(cookies, self.us):
                overtaken.append(cookies)
            if len(overtaken) == RACES:
                self.logouts_settle(overtaken)
                return f"{RACES} of {attempt} pages overtook the logout"
        raise Failed(f"only {len(overtaken)} pages overtook their logout; the machine is too busy")

    def a_page_beyond_a_cut_undoes_no_logout(self, tail):
        login = self.log_in()
        with self.regions.cut(tail):
            cookies = self.log_out(*login)
            expect("the login beyond the cut", self.is_logged_in(cookies, self.us), True)
        self.logouts_settle([cookies])
