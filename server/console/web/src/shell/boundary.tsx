// Keeps the navigation usable if a page fails to render.
import { Component, type ReactNode } from "react";
import { Alert } from "../ui/blocks";

interface State {
  error?: Error;
}

export class Boundary extends Component<{ children: ReactNode }, State> {
  state: State = {};

  static getDerivedStateFromError(error: Error): State {
    return { error };
  }

  render(): ReactNode {
    const { error } = this.state;
    return error ? (
      <Alert>{`This page cannot be shown: ${error.message}`}</Alert>
    ) : (
      this.props.children
    );
  }
}
