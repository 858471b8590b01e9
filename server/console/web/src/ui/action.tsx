// Every change is confirmed in a dialog, which shows its kvctl command and the store's refusal.
import {
  createContext,
  type ReactNode,
  type SubmitEvent,
  useContext,
  useEffect,
  useRef,
  useState,
} from "react";
import { Code, hasCode } from "../api/client";
import { MayChange, readOnly } from "../api/session";
import { reload } from "../state/query";
import { Alert } from "./blocks";
import { Command } from "./command";

const ShowDialog = createContext<(dialog: ReactNode) => void>(() => undefined);

/** Holds the dialog outside of the page, so that live updates change neither its input nor its target. */
export function DialogHost(props: { children: ReactNode }): ReactNode {
  const [dialog, show] = useState<ReactNode>(null);
  useEffect(() => {
    const close = (): void => show(null);
    addEventListener("hashchange", close);
    return () => removeEventListener("hashchange", close);
  }, []);
  return (
    <ShowDialog value={show}>
      {props.children}
      {dialog}
    </ShowDialog>
  );
}

/** Opens an ActionDialog that depends on a response. */
export function useShowDialog(): (dialog: ReactNode) => void {
  return useContext(ShowDialog);
}

/** A button that opens its child, an ActionDialog. */
export function Action(props: {
  label: string;
  primary?: boolean;
  children: ReactNode;
}): ReactNode {
  const show = useContext(ShowDialog);
  if (!useContext(MayChange) || readOnly) return null;
  return (
    <button
      type="button"
      className={props.primary ? "primary" : undefined}
      onClick={() => show(props.children)}
    >
      {props.label}
    </button>
  );
}

export function ActionDialog(props: {
  title: string;
  verb: string;
  command: string;
  danger?: boolean;
  run: () => Promise<unknown>;
  children?: ReactNode;
}): ReactNode {
  const show = useContext(ShowDialog);
  const dialog = useRef<HTMLDialogElement>(null);
  const uncertain = useRef(false);
  const [busy, setBusy] = useState(false);
  const [failure, setFailure] = useState("");
  useEffect(() => dialog.current?.showModal(), []);
  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    setBusy(true);
    setFailure("");
    try {
      await props.run();
      dialog.current?.close();
    } catch (error) {
      const unknown = hasCode(error, Code.noResponse, Code.unknown, Code.deadlineExceeded);
      const { message } = error as Error;
      const caveat = uncertain.current
        ? "Your earlier attempt may have been applied. This one has failed: "
        : "";
      setFailure((unknown ? "The change may have been applied: " : caveat) + message);
      uncertain.current ||= unknown;
    }
    setBusy(false);
    reload();
  };
  return (
    <dialog
      ref={dialog}
      aria-label={props.title}
      onClose={() => show(null)}
      onCancel={(event) => busy && event.preventDefault()}
    >
      <form className="stack" onSubmit={submit}>
        <h2>{props.title}</h2>
        {props.children}
        <Command>{props.command}</Command>
        {failure && <Alert>{failure}</Alert>}
        <footer className="tools">
          <button type="button" disabled={busy} onClick={() => dialog.current?.close()}>
            Close
          </button>
          <button
            type="submit"
            disabled={busy}
            className={props.danger ? "primary danger" : "primary"}
          >
            {busy ? "Working…" : props.verb}
          </button>
        </footer>
      </form>
    </dialog>
  );
}
