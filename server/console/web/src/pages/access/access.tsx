import type { ReactNode } from "react";
import { prefixesOf, useCaller } from "../../api/session";
import { useCall } from "../../state/query";
import { linkWith, useRoute } from "../../state/route";
import { parseKey } from "../../text/bytes";
import { count, size } from "../../text/format";
import { Badge, Card, Heading, Loaded, PrefixLink, Search } from "../../ui/blocks";
import { Paged, Table } from "../../ui/table";
import { Leases } from "./leases";
import { Locks } from "./locks";

function userCells(user: v1.User): ReactNode[] {
  const limits = [
    user.requests_per_second !== "0" && `${count(user.requests_per_second)} requests/s`,
    user.bytes_per_second !== "0" && `${size(user.bytes_per_second)}/s`,
  ];
  return [
    <b>{user.name}</b>,
    user.roles.join(", ") || "–",
    user.has_password ? "Set" : "None",
    limits.filter(Boolean).join(", ") || "None",
  ];
}

function roleRows({ name, grants }: v1.Role): ReactNode[][] {
  if (grants.length === 0) return [[<b>{name}</b>, "–", "none"]];
  return grants.map((grant) => [
    <b>{name}</b>,
    <PrefixLink of={atob(grant.prefix)} />,
    (["read", "write", "job"] as const).filter((right) => grant[right]).join(", "),
  ]);
}

function UsersAndRoles(): ReactNode {
  return (
    <Loaded query={useCall("Access/ShowAccess", {}, 10_000)}>
      {({ enabled, users, roles }) => (
        <div className="columns">
          <Card
            title="Users"
            tools={
              <Badge tone={enabled ? "good" : "warning"}>
                authentication {enabled ? "enabled" : "disabled"}
              </Badge>
            }
          >
            <Paged param="users" items={users}>
              {(shown) => (
                <Table
                  columns={["User", "Roles", "Password", "Limits"]}
                  rows={shown.map(userCells)}
                  empty="No users. kvctl user add creates one."
                />
              )}
            </Paged>
          </Card>
          <Card title="Roles">
            <Paged
              param="roles"
              items={[[<b>admin</b>, <PrefixLink of="" />, "all"], ...roles.flatMap(roleRows)]}
            >
              {(rows) => <Table columns={["Role", "Prefix", "Permissions"]} rows={rows} />}
            </Paged>
          </Card>
        </div>
      )}
    </Loaded>
  );
}

function OwnPermissions(): ReactNode {
  const { readable, writable, jobs } = useCaller();
  const rows = (right: string, ranges: v1.KeyRange[]): ReactNode[][] =>
    ranges.flatMap(prefixesOf).map((prefix) => [right, <PrefixLink of={prefix} />]);
  return (
    <Card title="Your permissions">
      <Table
        columns={["Permission", "Prefix"]}
        rows={[...rows("read", readable), ...rows("write", writable), ...rows("job", jobs)]}
        empty="None."
      />
      <small>The lists of users, roles and leases need the role admin.</small>
    </Card>
  );
}

export function Access(): ReactNode {
  const { admin } = useCaller();
  const { lock } = useRoute().params;
  return (
    <>
      <Heading title="Access">
        <Search
          label="Find a lock by name"
          value={lock}
          target={(name) => linkWith({ lock: name || undefined })}
        />
      </Heading>
      {lock && <Locks title={`Lock ${lock}`} names={[parseKey(lock)]} />}
      {admin ? (
        <>
          <UsersAndRoles />
          <Leases />
        </>
      ) : (
        <OwnPermissions />
      )}
    </>
  );
}
