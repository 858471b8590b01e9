// The frame of all pages.
import { type ReactNode, useEffect } from "react";
import { Code, hasCode, TOKEN_ITEM } from "../api/client";
import { CallerContext, fetchCaller, logOut, MayChange, readOnly, useCaller } from "../api/session";
import { Access } from "../pages/access/access";
import { Clients } from "../pages/clients/clients";
import { Cluster } from "../pages/cluster/cluster";
import { Collections } from "../pages/collections/collections";
import { Jobs } from "../pages/jobs/jobs";
import { KeySpace } from "../pages/key_space/key_space";
import { Keys } from "../pages/keys/keys";
import { Overview } from "../pages/overview/overview";
import { Queues } from "../pages/queues/queues";
import { Sql } from "../pages/sql/sql";
import { useQuery } from "../state/query";
import { link, useRoute } from "../state/route";
import { toggleTheme, useTheme } from "../state/theme";
import { DialogHost } from "../ui/action";
import { Badge, Empty, Loaded } from "../ui/blocks";
import { Boundary } from "./boundary";
import { Login, LoginAgain } from "./login";

const PAGES = [
  {
    path: "overview",
    title: "Overview",
    View: Overview,
    monitor: true,
    icon: "M1 9h3l2-6 4 11 2-5h3",
  },
  {
    path: "cluster",
    title: "Cluster",
    View: Cluster,
    monitor: true,
    icon: "M2 2h12v5H2zM2 9h12v5H2zM5 4.5h.1M5 11.5h.1",
  },
  {
    path: "clients",
    title: "Clients",
    View: Clients,
    monitor: true,
    icon: "M5 5a3 3 0 106 0 3 3 0 10-6 0M2 14c1-5 11-5 12 0",
  },
  {
    path: "key-space",
    title: "Key space",
    View: KeySpace,
    monitor: true,
    icon: "M2 2h12v12H2zM2 6h12M2 10h12M6 2v12M10 2v12",
  },
  {
    path: "keys",
    title: "Keys",
    View: Keys,
    monitor: false,
    icon: "M2 3h2m3 0h7M2 8h2m3 0h7M2 13h2m3 0h7",
  },
  {
    path: "collections",
    title: "Collections",
    View: Collections,
    monitor: false,
    icon: "M2 6h12v8H2zM3.5 4h9M5 2h6",
  },
  {
    path: "queues",
    title: "Queues",
    View: Queues,
    monitor: false,
    icon: "M2 4v8M5 4v8M8 8h6M11 5l3 3-3 3",
  },
  { path: "sql", title: "SQL", View: Sql, monitor: false, icon: "M2 4l4 4-4 4M8 12h6" },
  { path: "jobs", title: "Jobs", View: Jobs, monitor: false, icon: "M4 2l9 6-9 6z" },
  {
    path: "access",
    title: "Access",
    View: Access,
    monitor: false,
    icon: "M3 7h10v7H3zM5 7V5a3 3 0 016 0v2",
  },
];

const brand = (
  <div className="brand">
    <img src="icon.svg" alt="" />
    kvd
  </div>
);

function Frame(): ReactNode {
  const caller = useCaller();
  const { page: path, params } = useRoute();
  const theme = useTheme();
  const permitted = PAGES.filter((page) => caller.monitor || !page.monitor);
  const page = path ? PAGES.find((page) => page.path === path) : permitted[0];
  const title = [params.key ?? params.prefix ?? params.name ?? params.id, page?.title, "kvd"]
    .filter(Boolean)
    .join(" · ");
  useEffect(() => {
    document.title = title;
    scrollTo(0, 0);
  }, [title]);
  return (
    <div className="frame">
      <aside>
        {brand}
        <nav aria-label="Main">
          {permitted.map((item) => (
            <a key={item.path} href={link(item.path)} aria-current={item === page && "page"}>
              <svg viewBox="0 0 16 16" aria-hidden="true">
                <path d={item.icon} />
              </svg>
              {item.title}
            </a>
          ))}
        </nav>
        <footer className="stack">
          {readOnly && <Badge tone="info">Read-only</Badge>}
          <small>
            {caller.user ? `${caller.user} at` : "Connected to"} store {caller.store_id}
            <br />
            {caller.address}
          </small>
          <button type="button" onClick={toggleTheme}>
            {theme === "dark" ? "Light" : "Dark"} theme
          </button>
          {sessionStorage.getItem(TOKEN_ITEM) && (
            <button type="button" onClick={logOut}>
              Log out
            </button>
          )}
        </footer>
      </aside>
      <main className="stack">
        <Boundary key={path}>
          <DialogHost>
            {page && permitted.includes(page) ? (
              <MayChange value={caller.admin || !page.monitor}>
                <page.View />
              </MayChange>
            ) : (
              <Empty>
                {page
                  ? "This page needs the role admin, or the permission monitor."
                  : "There is no such page."}
              </Empty>
            )}
          </DialogHost>
        </Boundary>
      </main>
    </div>
  );
}

export function App(): ReactNode {
  const caller = useQuery([], fetchCaller, 5000);
  const anonymous = hasCode(caller.error, Code.unauthenticated);
  if (caller.data)
    return (
      <CallerContext value={caller.data}>
        <Frame key={caller.data.user} />
        {anonymous && <LoginAgain />}
      </CallerContext>
    );
  return (
    <main className="card entrance">
      {brand}
      {anonymous ? <Login /> : <Loaded query={caller}>{() => null}</Loaded>}
    </main>
  );
}
