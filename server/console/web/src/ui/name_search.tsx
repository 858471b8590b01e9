// Searches the keys with a prefix for queues and collections, and offers to continue.
import { type ReactNode, useState } from "react";
import { range } from "../api/keys";
import { continueSearch, type Names, startSearch } from "../api/names";
import { useCaller } from "../api/session";
import { useQuery } from "../state/query";
import { type Bytes, prefixEnd, showKey } from "../text/bytes";
import { Loaded } from "./blocks";

const REFRESH_MS = 30_000;

/** Requires a React key that changes with `prefix`. */
export function NameSearch(props: {
  prefix: Bytes;
  children: (names: Names) => ReactNode;
}): ReactNode {
  const { prefix } = props;
  const { admin, readable } = useCaller();
  // A refresh repeats only the last step of the search, so that its cost stays bounded.
  const [start, setStart] = useState(() => startSearch(prefix));
  const [skipped, setSkipped] = useState<Bytes[]>([]);
  const query = useQuery(
    [start.next],
    (signal) => continueSearch(start, prefix, admin ? [range("", "")] : readable, signal),
    REFRESH_MS,
  );
  const unfinished = (names: Names, next: Bytes): ReactNode => {
    const folder = next.slice(0, next.indexOf("/", prefix.length) + 1);
    const skip = (): void => {
      setSkipped([...skipped, folder]);
      setStart({ ...names, next: prefixEnd(folder) });
    };
    return (
      <section className="verdict" aria-label="Unfinished search">
        <small className="note">
          The list may be incomplete: the search has stopped at the key {showKey(next)}. Continue
          it, or enter a longer prefix.
        </small>
        <div className="tools">
          {folder && (
            <button type="button" onClick={skip}>
              Skip {showKey(folder)}
            </button>
          )}
          <button type="button" className="primary" onClick={() => setStart(names)}>
            Continue
          </button>
        </div>
      </section>
    );
  };
  return (
    <Loaded query={query}>
      {(names) => (
        <>
          {names.next !== undefined && unfinished(names, names.next)}
          {props.children(names)}
          {skipped.length > 0 && <small>Skipped: {skipped.map(showKey).join(", ")}</small>}
          {!admin && <small>The search covers only the keys that your roles allow reading.</small>}
        </>
      )}
    </Loaded>
  );
}
