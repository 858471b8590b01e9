"""Users, roles and permissions, through kvctl and through etcd's API."""
from model import DATA, ETCD
from registry import FLAG, step
from shell import require

ROLES = ["readers", "shop"]
NAMED_USERS = ["alice", "bob"]
PREFIXES = [*DATA, ETCD + "e/"]
PERMISSIONS = ["read", "write", "read,write"]


@step("role grant, user set, Access.ChangeAccess", 4, role=ROLES, permissions=PERMISSIONS,
      prefix=PREFIXES, user=NAMED_USERS)
def grant_permission(world, role, permissions, prefix, user):
    world.kvctl("role", "grant", role, permissions, prefix)
    world.kvctl("user", "set", user, "--add-roles", role)
    world.model.grants.setdefault(role, set()).update(
        (permission, prefix) for permission in permissions.split(","))
    world.model.roles[user].add(role)


@step("role revoke", 2, role=ROLES, permission=["read", "write"], prefix=PREFIXES)
def revoke_permission(world, role, permission, prefix):
    if (permission, prefix) in world.model.grants.get(role, ()):
        world.kvctl("role", "revoke", role, permission, prefix)
        world.model.grants[role].remove((permission, prefix))


@step("role remove", 0.5, role=ROLES)
def remove_role(world, role):
    if role in world.model.grants:
        for user, roles in world.model.roles.items():
            if role in roles:
                world.kvctl("user", "set", user, "--remove-roles", role)
                roles.remove(role)
        world.kvctl("role", "remove", role)
        del world.model.grants[role]


@step("user add, user remove, user list, user passwd, role list, auth status, Access.Login,"
      " Access.ShowAccess, Access.ChangePassword", 0.5, as_admin=FLAG)
def use_password(world, as_admin):
    world.shell.run("echo carols-password >password; mkdir -p certs/user-ca;"
                    " cp certs/ca.crt certs/user-ca")
    world.kvctl("user", "add", "carol", "--new-password-file", "password",
                *(["--roles", "admin"] if as_admin else []))
    login = ["--user", "carol", "--password-file", "password"]
    for command in (["user", "list"], ["role", "list"], ["scan", "--count"]):
        result = world.kvctl(*login, *command, user="ca", codes=[0] if as_admin else None)
    require(as_admin or result.code, "a user without a role reads all keys")
    world.shell.run("echo another-password >new-password")
    world.kvctl(*login, "user", "passwd", "--new-password-file", "new-password", user="ca")
    world.kvctl(*login, "quota", "list", user="ca", codes=[8])
    world.shell.run("mv new-password password")
    world.kvctl(*login, "quota", "list", user="ca")
    world.kvctl("auth", "status")
    world.kvctl("user", "remove", "carol")
    world.kvctl(*login, "get", "a/k0", user="ca", codes=[8])


@step("role grant, role remove", 0.5, user=NAMED_USERS)
def delegate(world, user):
    """The permission monitor and a grant on one key allow exactly that much."""
    world.kvctl("role", "grant", "delegated", "monitor")
    world.kvctl("role", "grant", "delegated", "read", "--key", "delegated")
    world.kvctl("user", "set", user, "--add-roles", "delegated")
    for command, code in (("store list", 0), ("get delegated", 1), ("get delegated2", 8),
                          ("shard split d", 8)):
        world.kvctl(*command.split(), user=user, codes=[code])
    world.kvctl("role", "remove", "delegated")


@step("user add, user remove", 0.5)
def recreate_user(world):
    """A new user of the same name does not own the earlier one's lease."""
    world.shell.run("echo erins-password >password; mkdir -p certs/user-ca;"
                    " cp certs/ca.crt certs/user-ca")
    add = ["user", "add", "erin", "--new-password-file", "password"]
    erin = world.words("ca", "kvctl", "--user", "erin", "--password-file", "password")
    world.kvctl(*add)
    world.shell.assign("erins", f"{erin} lease grant --ttl-ms 600000")
    world.shell.run(f'{erin} lease show "$erins"')
    world.kvctl("user", "remove", "erin")
    world.kvctl(*add)
    require(not world.shell.holds(f'{erin} lease revoke "$erins"'), "a new user inherits a lease")
    world.kvctl("lease", "revoke", world.variable("erins"))
    world.kvctl("user", "remove", "erin")


@step("Auth.RoleAdd, Auth.RoleGrantPermission, Auth.UserGrantRole, Auth.RoleGet, Auth.UserGet", 2,
      role=[*ROLES, "admin", "guest"], user=NAMED_USERS)
def grant_through_etcd(world, role, user):
    """Any name may be refused, but one that is accepted gives exactly the granted permissions."""
    world.etcd("role", "add", role, codes=None)
    granted = world.etcd("role", "grant-permission", role, "readwrite", "e/", "--prefix",
                         codes=None)
    if granted.code == 0:
        world.model.grants.setdefault(role, set()).update(
            (permission, ETCD + "e/") for permission in ("read", "write"))
        world.etcd("role", "get", role)
    if world.etcd("user", "grant-role", user, role, codes=None).code == 0:
        world.model.roles[user].add(role)
    world.etcd("user", "get", user)


@step("Auth.UserRevokeRole, Auth.RoleRevokePermission, Auth.RoleDelete", role=ROLES,
      user=NAMED_USERS, part=["user", "permission", "role"])
def revoke_through_etcd(world, role, user, part):
    grants, roles = world.model.grants, world.model.roles
    on_etcd_keys = {(permission, ETCD + "e/") for permission in ("read", "write")}
    if part == "user" and role in roles[user]:
        world.etcd("user", "revoke-role", user, role)
        roles[user].remove(role)
    elif part == "permission" and on_etcd_keys & grants.get(role, set()):
        world.etcd("role", "revoke-permission", role, "e/", "--prefix")
        grants[role] -= on_etcd_keys
    elif part == "role" and role in grants:
        world.etcd("role", "delete", role)
        del grants[role]
        for own in roles.values():
            own.discard(role)
