// The entry point.
import { createRoot } from "react-dom/client";
import { App } from "./shell/app";
import "./styles/theme.css";
import "./styles/layout.css";
import "./styles/controls.css";
import "./styles/pictures.css";

const root = document.getElementById("root");
if (root) createRoot(root).render(<App />);
