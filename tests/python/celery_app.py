"""The tasks that the test of Celery runs. The broker is a folder."""
import os
import pathlib

import celery

import geolru

folder = os.environ["BROKER_FOLDER"]
app = celery.Celery("tasks", broker="filesystem://", broker_transport_options={
    "data_folder_in": folder, "data_folder_out": folder, "control_folder": folder + "/control",
    "polling_interval": 0.05})


class Cache(geolru.Cache):
    def close(self):
        super().close()
        pathlib.Path(folder, f"closed-{os.getpid()}").touch()


cache = Cache.from_env(connect_timeout=60)


@app.task(name="copy")
def copy(source, target):
    cache.wait_ready()
    cache.wait(cache.set(target, [cache.fetch(source), os.getpid()]), regions=1, timeout=None)
