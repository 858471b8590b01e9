import type { ReactNode } from "react";
import { useStores } from "../../api/stores";
import { useCall } from "../../state/query";
import { Card, Heading, Loaded } from "../../ui/blocks";
import { Split } from "./actions";
import { Copies } from "./copies";
import { EtcdKeyspaces } from "./etcd_keyspaces";
import { isOpen, Operations } from "./operations";
import { ReplicaLegend, ReplicaMatrix } from "./replica_matrix";
import { Shards } from "./shards";

export function Cluster(): ReactNode {
  const operations = useCall("Controller/ListOperations", { over: true }, 2000);
  const live = useStores();
  const open = operations.data?.operations.filter(isOpen) ?? [];
  return (
    <>
      <Heading title="Cluster">
        <Split at="" />
      </Heading>
      <Card title="Replicas" tools={<ReplicaLegend />}>
        <Loaded query={live}>
          {(stores) => <ReplicaMatrix stores={stores} operations={open} />}
        </Loaded>
      </Card>
      <Copies copies={live.data?.flatMap((store) => store.copies ?? []) ?? []} />
      <Card title="Operations">
        <Loaded query={operations}>{({ operations }) => <Operations all={operations} />}</Loaded>
      </Card>
      <EtcdKeyspaces />
      <Shards />
    </>
  );
}
