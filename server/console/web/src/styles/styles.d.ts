// esbuild bundles the style sheets that console.tsx imports.
declare module "*.css";
