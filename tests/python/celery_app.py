"""The tasks that the test of Celery runs. The broker is a folder."""
import os

import celery

import geolru

folder = os.environ["BROKER_FOLDER"]
app = celery.Celery("tasks", broker="filesystem://", broker_transport_options={
    "data_folder_in": folder, "data_folder_out": folder, "control_folder": folder + "/control",
    "polling_interval": 0.05})
cache = geolru.Cache.from_env(connect_timeout=60)


@app.task(name="copy")
def copy(source, target):
    cache.wait_ready()
    cache[target] = [cache.fetch(source), os.getpid()]
