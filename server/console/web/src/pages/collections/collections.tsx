import type { ReactNode } from "react";
import { link, useRoute } from "../../state/route";
import { parseKey } from "../../text/bytes";
import { Card, Heading, Search } from "../../ui/blocks";
import { NameSearch } from "../../ui/name_search";
import { Paged } from "../../ui/table";
import { CollectionList } from "./collection_list";

export function Collections(): ReactNode {
  const { params } = useRoute();
  const prefix = parseKey(params.prefix);
  return (
    <>
      <Heading title="Collections">
        <Search
          label="Search under a prefix"
          value={params.prefix}
          target={(text) => link("collections", { prefix: text || undefined })}
        />
      </Heading>
      <Card title="Indexes">
        <NameSearch key={prefix} prefix={prefix}>
          {({ collections }) => (
            <Paged param="from" items={[...collections].sort()}>
              {(names) => <CollectionList names={names} />}
            </Paged>
          )}
        </NameSearch>
      </Card>
    </>
  );
}
