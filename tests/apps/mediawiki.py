"""MediaWiki in two regions: an edit must show in both, and a login and a logout must hold in both.

MediaWiki reads the latest revision of an article from the database, but that of a template from the cache.
So the checks edit a template, and read an article that includes it.
"""
import contextlib
import re
import sqlite3
import time
import urllib.parse

from packages import unpacked_from_debian
from regions import CUT_TAILS, NAMES, SWEEP_SECONDS, expect, settles
from rig import reserved_port
from web import Browser, execute, serve

PASSWORD = "not-a-secret-at-all"
ARTICLES = ("Linked", *(f"Cut{tail}" for tail in CUT_TAILS))
PHP = ["php", "-d", "opcache.enable_cli=1"]
SETTINGS = """
$wgServer = 'http://127.0.0.1:{port}';
$wgPingback = false;
$wgUseInstantCommons = false;
$wgEnableEmail = false;
$wgJobRunRate = 0;
$wgCacheDirectory = '{folder}/cache';
$wgLocalisationCacheConf['store'] = 'files';
$wgUploadDirectory = '{folder}/images';
$wgShowExceptionDetails = true;
"""


class MediaWiki:
    @staticmethod
    def install():
        return unpacked_from_debian("mediawiki", "mediawiki", "mediawiki-classes") / "usr/share/mediawiki"

    def __init__(self, stack, source, folder, recipe, regions):
        self.source, self.folder, self.regions = source, folder, regions
        self.sites = self.eu, self.us = [stack.enter_context(reserved_port()) for _ in NAMES]
        self.maintain("none", "install", "--dbtype=sqlite", f"--dbpath={folder}", "--dbname=wiki",
                      f"--confpath={folder}", "--scriptpath=", "--server=http://127.0.0.1", "--skins=Vector",
                      f"--pass={PASSWORD}", "Wiki", "Admin")
        self.configure("uncached", self.eu, "")
        self.write_old_articles()
        for name, port, server in zip(NAMES, self.sites, regions.servers):
            self.configure(name, port, recipe.for_application(server))
            serve(stack, [*PHP, "-S", f"127.0.0.1:{port}", "-t", source], port, folder / f"{name}.log",
                  self.variables(name))

    def configure(self, name, port, recipe):
        installed = (self.folder / "LocalSettings.php").read_text("utf-8")
        settings = installed + SETTINGS.format(port=port, folder=self.folder) + recipe
        (self.folder / f"{name}.php").write_text(settings, "utf-8")

    def variables(self, name):
        return {"MW_CONFIG_FILE": str(self.folder / f"{name}.php")}

    def maintain(self, name, script, *arguments, lines=None):
        execute(["php", self.source / f"maintenance/{script}.php", *arguments], self.variables(name), lines)

    def write_old_articles(self):
        """MediaWiki caches a page for a share of its age, so the pages are dated back."""
        for article in ARTICLES:
            self.maintain("uncached", "edit", f"Template:{article}", lines="version-old")
            self.maintain("uncached", "edit", article, lines="{{%s}}" % article)
        self.maintain("uncached", "runJobs")
        with contextlib.closing(sqlite3.connect(self.folder / "wiki.sqlite")) as database, database:
            database.execute("UPDATE page SET page_touched = '20200101000000'")

    def ask(self, browser, site, **form):
        return browser.request(site, "POST", "/api.php", form={"format": "json", **form}).json()

    def token(self, browser, site, kind):
        reply = self.ask(browser, site, action="query", meta="tokens", type=kind)
        return reply["query"]["tokens"][f"{kind}token"]

    def log_in(self):
        browser = Browser()
        reply = self.ask(browser, self.eu, action="clientlogin", username="Admin", password=PASSWORD,
                         loginreturnurl="http://127.0.0.1/", logintoken=self.token(browser, self.eu, "login"))
        expect(f"the login with the reply {reply}", reply.get("clientlogin", {}).get("status"), "PASS")
        return browser

    def is_logged_in(self, cookies, site):
        reply = self.ask(Browser(cookies), site, action="query", meta="userinfo")
        return reply["query"]["userinfo"]["name"] == "Admin"

    def version(self, site, article):
        page = Browser().request(site, "GET", f"/index.php?{urllib.parse.urlencode({'title': article})}")
        return re.search(r"version-(old|new)", page.text)[1]

    def article_settles(self, article, version, within):
        return settles("the article", lambda site: self.version(site, article), self.sites, version, within)

    def edit_template(self, article):
        browser = self.log_in()
        reply = self.ask(browser, self.eu, action="edit", title=f"Template:{article}", text="version-new",
                         token=self.token(browser, self.eu, "csrf"))
        expect(f"the edit with the reply {reply}", reply.get("edit", {}).get("result"), "Success")
        # A job marks the article as changed. That mark has whole seconds, and later renderings must be newer.
        self.maintain("eu", "runJobs")
        time.sleep(1.1)
        expect("the article in the region of the edit", self.version(self.eu, article), "new")

    def checks(self):
        return [self.an_edit_shows_in_both_regions, self.a_login_and_its_logout_hold_in_both_regions,
                self.other_keys_do_not_evict_an_idle_session]

    def checks_with_cut(self):
        return [self.an_edit_during_a_cut_shows_in_both_regions_after_it]

    def an_edit_shows_in_both_regions(self):
        self.article_settles("Linked", "old", within=10)
        self.edit_template("Linked")
        return self.article_settles("Linked", "new", within=10)

    def an_edit_during_a_cut_shows_in_both_regions_after_it(self, tail):
        """The far region renders the article last, from its old template, so its rendering wins later."""
        article = f"Cut{tail}"
        self.article_settles(article, "old", within=10)
        with self.regions.cut(tail):
            self.edit_template(article)
            expect("the article beyond the cut", self.version(self.us, article), "old")
        return self.article_settles(article, "new", SWEEP_SECONDS)

    def other_keys_do_not_evict_an_idle_session(self):
        cookies = dict(self.log_in().cookies)
        self.regions.flood()
        expect("the login", [self.is_logged_in(cookies, site) for site in self.sites], [True, True])

    def a_login_and_its_logout_hold_in_both_regions(self):
        browser = self.log_in()
        cookies = dict(browser.cookies)
        self.regions.wait_until_caught_up()
        expect("the login in the other region", self.is_logged_in(cookies, self.us), True)
        self.ask(browser, self.us, action="logout", token=self.token(browser, self.us, "csrf"))
        return settles("the login", lambda site: self.is_logged_in(cookies, site), self.sites, False, 10)
