// Light or dark: the user's choice, or else the system's.
import { useSyncExternalStore } from "react";

const ITEM = "kvd-theme";
const system = matchMedia("(prefers-color-scheme: dark)");
const { dataset } = document.documentElement;

function apply(): void {
  dataset.theme = localStorage.getItem(ITEM) ?? (system.matches ? "dark" : "light");
  dispatchEvent(new Event(ITEM));
}

function subscribe(changed: () => void): () => void {
  addEventListener(ITEM, changed);
  return () => removeEventListener(ITEM, changed);
}

export function useTheme(): string | undefined {
  return useSyncExternalStore(subscribe, () => dataset.theme);
}

export function toggleTheme(): void {
  localStorage.setItem(ITEM, dataset.theme === "dark" ? "light" : "dark");
  apply();
}

export function themeColor(name: string): string {
  return getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();
}

apply();
system.addEventListener("change", apply);
