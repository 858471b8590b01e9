import type { ReactNode } from "react";
import { prefixesOf, rangeText, useCaller } from "../../api/session";
import { useCall } from "../../state/query";
import { linkWith, useRoute } from "../../state/route";
import { parseKey } from "../../text/bytes";
import { count, size } from "../../text/format";
import { Badge, Card, Heading, Loaded, PrefixLink, Search } from "../../ui/blocks";
import { Paged, Table } from "../../ui/table";
import { Leases } from "./leases";
import { Locks } from "./locks";
import { Quotas } from "./quotas";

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

function rightsOf(grant: v1.Grant | v1.RangeGrant): string {
  return (["read", "write", "job"] as const).filter((right) => grant[right]).join(", ");
}

function roleRows({ name, grants, range_grants, monitor }: v1.Role): ReactNode[][] {
  const rows: ReactNode[][] = [
    ...grants.map((grant) => [<PrefixLink of={atob(grant.prefix)} />, rightsOf(grant)]),
    ...range_grants.map((grant) => [rangeText(grant), rightsOf(grant)]),
  ];
  if (monitor || rows.length === 0) rows.unshift(["–", monitor ? "monitor" : "none"]);
  return rows.map((row) => [<b>{name}</b>, ...row]);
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
    ranges.flatMap((range): ReactNode[][] => {
      const links = prefixesOf(range).map((prefix) => [right, <PrefixLink of={prefix} />]);
      return links.length > 0 ? links : [[right, rangeText(range)]];
    });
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
  const { admin, monitor } = useCaller();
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
      {monitor ? <UsersAndRoles /> : <OwnPermissions />}
      <Quotas />
      {admin && <Leases />}
    </>
  );
}
