"""The calls of the web console, through the HTTP API."""
import base64
import dataclasses
import json

from registry import KEYS, USERS, VALUES, step
from shell import eventually, line, require_equal

PERMISSION_DENIED = 7


def b64(text):
    return base64.b64encode(text.encode()).decode()


def post(world, user, method, **fields):
    command = line("http_api", user, world.store, method, json.dumps(fields))
    return json.loads(world.shell.run(command).out)


@step("Kv.Get", key=KEYS, user=USERS)
def get_by_http(world, key, user):
    def check():
        response, value = post(world, user, "Kv/Get", key=b64(key)), world.data.value(key)
        allowed = world.model.may(user, "read", key)
        require_equal((response.get("code"), response.get("version", {}).get("value")),
                      (None, value and b64(value)) if allowed else (PERMISSION_DENIED, None), key)
    eventually(check)


@step("put", key=KEYS, value=VALUES)
def edit(world, key, value):
    if entry := world.data.keys.get(key):
        world.kvctl("put", "--keep-lifetime", "--", key, value)
        world.data.keys[key] = dataclasses.replace(entry, value=value)


@step("Monitor.GetCaller, Monitor.ListReplicas, Monitor.GetLoad, Monitor.ListClients, client list",
      user=USERS)
def monitor(world, user):
    def check():
        require_equal(post(world, user, "Monitor/GetCaller").get("user"), user, "the caller")
        require_equal(post(world, user, "Monitor/GetLoad", keys=True).get("code"),
                      None if user == "admin" else PERMISSION_DENIED, "the load history")
        stores = post(world, "admin", "Monitor/ListReplicas").get("stores", [])
        require_equal(sum(not store["error"] for store in stores), 3 - bool(world.model.stopped),
                      "responding stores")
        require_equal(post(world, user, "Monitor/ListClients").get("code"),
                      None if user == "admin" else PERMISSION_DENIED, "the list of clients")
    eventually(check)
    world.kvctl("client", "list")
