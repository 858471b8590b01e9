// A command that can be copied.
import { type ReactNode, useState } from "react";
import { useCaller } from "../api/session";

const DEFAULT_ADDRESS = "127.0.0.1:7480";

export function Command(props: { children: string }): ReactNode {
  const { address } = useCaller();
  const [copied, setCopied] = useState("");
  // Otherwise the command could reach another cluster.
  const connects = address !== DEFAULT_ADDRESS && !props.children.startsWith("kvctl --connect ");
  const word = address.startsWith("[") ? `'${address}'` : address;
  const text = connects
    ? props.children.replace(/^kvctl /, `kvctl --connect ${word} `)
    : props.children;
  return (
    <div className="command">
      <code>{text}</code>
      <button
        type="button"
        onClick={() => navigator.clipboard.writeText(text).then(() => setCopied(text))}
      >
        {copied === text ? "Copied" : "Copy"}
      </button>
    </div>
  );
}
