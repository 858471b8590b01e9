import type { ReactNode } from "react";
import { DEAD_SUFFIX } from "../../api/queues";
import { link, useRoute } from "../../state/route";
import { parseKey } from "../../text/bytes";
import { Card, Heading, Search } from "../../ui/blocks";
import { NameSearch } from "../../ui/name_search";
import { QueueDetails } from "./queue_details";
import { QueueList } from "./queue_list";

export function Queues(): ReactNode {
  const { params } = useRoute();
  const name = parseKey(params.name);
  const prefix = parseKey(params.prefix);
  return (
    <>
      <Heading title={<a href={link("queues")}>Queues</a>}>
        <Search
          label="Search under a prefix"
          value={params.prefix}
          target={(text) => link("queues", { prefix: text || undefined })}
        />
        <Search
          label="Open a queue by name"
          value={params.name}
          target={(text) => link("queues", { name: text || undefined })}
        />
      </Heading>
      {name ? (
        <>
          <QueueDetails title="Queue" name={name} />
          <QueueDetails title="Dead letters" name={name + DEAD_SUFFIX} />
        </>
      ) : (
        <Card title="Lengths">
          <NameSearch key={prefix} prefix={prefix}>
            {({ queues }) => <QueueList queues={queues} />}
          </NameSearch>
        </Card>
      )}
    </>
  );
}
