// The small parts of all pages.
import type { ReactNode } from "react";
import { Code, hasCode } from "../api/client";
import type { Tone } from "../api/stores";
import type { Query } from "../state/query";
import { link, linkWith, type Params } from "../state/route";
import { type Bytes, showKey } from "../text/bytes";
import { sentence } from "../text/format";
import { showTupleKey } from "../text/tuples";

export function Heading(props: { title: ReactNode; children?: ReactNode }): ReactNode {
  return (
    <header className="heading">
      <h1>{props.title}</h1>
      <div className="tools">{props.children}</div>
    </header>
  );
}

export function Card(props: { title: string; tools?: ReactNode; children: ReactNode }): ReactNode {
  return (
    <section className="card" aria-label={props.title}>
      <header>
        <h2>{props.title}</h2>
        <div className="tools">{props.tools}</div>
      </header>
      {props.children}
    </section>
  );
}

export function Badge(props: { tone: Tone; children: ReactNode }): ReactNode {
  return <span className={`badge ${props.tone}`}>{props.children}</span>;
}

export function Empty(props: { children: ReactNode }): ReactNode {
  return <p className="empty">{props.children}</p>;
}

export function Alert(props: { children: string }): ReactNode {
  return (
    <p role="alert" className="alert bad">
      {sentence(props.children)}
    </p>
  );
}

/** An error in a cell of a table. */
export function Failure(props: { of: Error }): ReactNode {
  return hasCode(props.of, Code.permissionDenied) ? (
    <small title={props.of.message}>No permission</small>
  ) : (
    <small className="note" title={props.of.message}>
      {sentence(props.of.message)}
    </small>
  );
}

/** Shows the loading and error states of a query. */
export function Loaded<T>(props: { query: Query<T>; children: (data: T) => ReactNode }): ReactNode {
  const { data, error } = props.query;
  if (data === undefined)
    return error ? (
      <Alert>{error.message}</Alert>
    ) : (
      <p className="empty" aria-busy="true">
        Loading…
      </p>
    );
  return (
    <>
      {error && <Alert>{`Not up to date: ${error.message}`}</Alert>}
      <div className={error ? "stack stale" : "stack"}>{props.children(data)}</div>
    </>
  );
}

export function Facts(props: { facts: Record<string, ReactNode> }): ReactNode {
  const facts = Object.entries(props.facts).filter(([, value]) => value);
  return (
    <dl className="facts">
      {facts.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

/** Selects the value of a URL parameter. The first option is the default. */
export function Tabs(props: {
  param: string;
  current?: string;
  options: Record<string, string>;
  resets?: Params;
}): ReactNode {
  const current = props.current ?? Object.keys(props.options)[0];
  return (
    <nav className="tabs" aria-label={props.param}>
      {Object.entries(props.options).map(([value, label]) => (
        <a
          key={value}
          href={linkWith({ ...props.resets, [props.param]: value })}
          aria-current={value === current}
        >
          {label}
        </a>
      ))}
    </nav>
  );
}

export function KeyLink(props: { of: Bytes }): ReactNode {
  const key = showKey(props.of);
  return (
    <a className="key" title={key} href={link("keys", { key })}>
      {showTupleKey(props.of) ?? key}
    </a>
  );
}

export function PrefixLink(props: { of: Bytes }): ReactNode {
  const prefix = showKey(props.of);
  return (
    <a className="key" href={link("keys", { prefix })}>
      {prefix || "(all keys)"}
    </a>
  );
}

/** Navigates on Enter. */
export function Search(props: {
  label: string;
  value?: string;
  target: (text: string) => string;
}): ReactNode {
  return (
    <input
      key={props.value}
      type="search"
      aria-label={props.label}
      placeholder={props.label}
      defaultValue={props.value}
      spellCheck={false}
      onKeyDown={(event) =>
        event.key === "Enter" && location.assign(props.target(event.currentTarget.value))
      }
    />
  );
}

export function Field(props: {
  label: string;
  help?: string;
  value: string;
  required?: boolean;
  placeholder?: string;
  onChange: (value: string) => void;
}): ReactNode {
  const { label, help, onChange, ...input } = props;
  return (
    <label>
      {label}
      <input
        name={label}
        autoComplete="off"
        spellCheck={false}
        {...input}
        onChange={(event) => onChange(event.target.value)}
      />
      {help && <small>{sentence(help)}</small>}
    </label>
  );
}

export function Check(props: {
  label: string;
  value: boolean;
  onChange: (value: boolean) => void;
}): ReactNode {
  return (
    <label className="check">
      <input
        type="checkbox"
        checked={props.value}
        onChange={(event) => props.onChange(event.target.checked)}
      />
      {props.label}
    </label>
  );
}
