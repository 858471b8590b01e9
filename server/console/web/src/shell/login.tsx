import { type ReactNode, type SubmitEvent, useEffect, useRef, useState } from "react";
import { logIn } from "../api/session";
import { reload } from "../state/query";
import { Alert } from "../ui/blocks";

export function Login(): ReactNode {
  const [failure, setFailure] = useState<Error>();
  const submit = (event: SubmitEvent<HTMLFormElement>): void => {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    logIn(String(form.get("user")).trim(), String(form.get("password"))).then(reload, setFailure);
  };
  return (
    <form className="stack" onSubmit={submit}>
      <label>
        User
        <input name="user" autoComplete="username" required />
      </label>
      <label>
        Password
        <input name="password" type="password" autoComplete="current-password" required />
      </label>
      {failure && <Alert>{failure.message}</Alert>}
      <button type="submit" className="primary">
        Log in
      </button>
      <small>A client certificate in the browser works without a password.</small>
    </form>
  );
}

/** Covers the page instead of replacing it, so that an open edit is kept. */
export function LoginAgain(): ReactNode {
  const dialog = useRef<HTMLDialogElement>(null);
  useEffect(() => dialog.current?.showModal(), []);
  return (
    <dialog
      ref={dialog}
      className="card entrance"
      aria-label="Log in"
      onClose={() => dialog.current?.showModal()}
    >
      <h2>Your login has expired, or your password has changed</h2>
      <Login />
    </dialog>
  );
}
