import type { ReactNode } from "react";
import { useCall } from "../../state/query";
import { link, useRoute } from "../../state/route";
import { count, dateTime } from "../../text/format";
import { Action } from "../../ui/action";
import { Card, Empty, Heading, Loaded, PrefixLink } from "../../ui/blocks";
import { Pager, Table } from "../../ui/table";
import { JobDetails } from "./job_details";
import { RunDialog } from "./run_dialog";
import { elapsed, Inputs, lag, State } from "./status";

const PAGE_JOBS = 25;

function firstCells(job: v1.JobStatus): ReactNode[] {
  return [
    job.job_id,
    <a href={link("jobs", { id: job.job_id })}>{job.spec?.name}</a>,
    <State job={job} />,
    <Inputs job={job} />,
  ];
}

function ContinuousJobs(): ReactNode {
  const query = useCall("Jobs/ListJobs", { open: true, limit: 1000 });
  const jobs = query.data?.jobs.filter(({ spec }) => spec?.standing) ?? [];
  const rows = jobs.map((job) => [
    ...firstCells(job),
    <PrefixLink of={atob(job.spec?.output?.prefix ?? "")} />,
    count(job.standing?.runs ?? 0),
    lag(job),
  ]);
  return (
    rows.length > 0 && (
      <Card title="Continuous jobs">
        <Loaded query={query}>
          {() => (
            <Table
              columns={["ID", "Name", "State", "Input", "Output", "Runs", "Lag"]}
              numeric={[5, 6]}
              rows={rows}
            />
          )}
        </Loaded>
      </Card>
    )
  );
}

function AllJobs(): ReactNode {
  const query = useCall("Jobs/ListJobs", {
    limit: PAGE_JOBS + 1,
    before: useRoute().params.before,
  });
  return (
    <Card title="All jobs">
      <Loaded query={query}>
        {({ jobs }) => (
          <>
            <Table
              columns={[
                "ID",
                "Name",
                "State",
                "Input",
                "User",
                "Submitted",
                "Duration",
                "Output rows",
              ]}
              numeric={[6, 7]}
              empty="No jobs yet. A job computes over the keys of a prefix."
              rows={jobs
                .slice(0, PAGE_JOBS)
                .map((job) => [
                  ...firstCells(job),
                  job.spec?.submitter || "–",
                  dateTime(job.submitted),
                  elapsed(job),
                  job.state === "DONE" ? count(job.output_records) : "–",
                ])}
            />
            <Pager param="before" next={jobs[PAGE_JOBS] && jobs[PAGE_JOBS - 1]?.job_id} />
          </>
        )}
      </Loaded>
    </Card>
  );
}

export function Jobs(): ReactNode {
  const { id } = useRoute().params;
  if (id && !/^\d{1,18}$/.test(id)) return <Empty>There is no job {id}.</Empty>;
  if (id) return <JobDetails job_id={id} />;
  return (
    <>
      <Heading title="Jobs">
        <Action label="Run a job" primary>
          <RunDialog />
        </Action>
      </Heading>
      <ContinuousJobs />
      <AllJobs />
    </>
  );
}
