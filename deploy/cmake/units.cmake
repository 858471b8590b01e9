# The compilation units of the product, and their optimisation. Most of the time to compile a file goes into headers and
# templates that it shares with its neighbours, so with KVD_UNITY each unit is compiled as one file. Names in unnamed
# namespaces must then differ within a unit. Without KVD_UNITY, only the options apply.

# kvd_unit(NAME COLD|HOT|LOOPS [NO_EXCEPTIONS] FOLDER...): a folder belongs to the unit that lists it or its nearest parent.
#
#   COLD           -O1: requests and records spend little time here
#   HOT            -O2, as for folders without a unit
#   LOOPS          -O3: the inner loops of jobs
#   NO_EXCEPTIONS  the code neither throws nor calls code whose exceptions are caught, so it needs no unwinding
function(kvd_unit NAME LEVEL)
  cmake_parse_arguments(ARG NO_EXCEPTIONS "" "" ${ARGN})
  foreach(FOLDER ${ARG_UNPARSED_ARGUMENTS})
    set_property(GLOBAL PROPERTY KVD_UNIT_OF_${FOLDER} kvd_${NAME}_unit ${LEVEL} ${ARG_NO_EXCEPTIONS})
  endforeach()
endfunction()

kvd_unit(types HOT proto/archive proto/foundation proto/items proto/types)
kvd_unit(network HOT proto/foundation/runtime/grpc proto/foundation/tls proto/network/grpc)
kvd_unit(raft HOT NO_EXCEPTIONS raft/catchup raft/core raft/host raft/log raft/transport)
kvd_unit(rocks HOT NO_EXCEPTIONS raft/log/rocks raft/rocks server/storage/rocks)
kvd_unit(controller COLD NO_EXCEPTIONS shardctrler server/cluster/backup server/cluster/controller server/cluster/records
  server/cluster/quotas server/health)

kvd_unit(sql_values HOT mapreduce/functions/query/syntax mapreduce/interface mapreduce/sql/values)
kvd_unit(job_loops LOOPS mapreduce/dataflow mapreduce/functions mapreduce/sql/executor mapreduce/sql/expression
  mapreduce/sql/functions mapreduce/sql/program)
kvd_unit(job_control COLD mapreduce/coordinator mapreduce/messages mapreduce/query mapreduce/runner mapreduce/sql
  mapreduce/tables mapreduce/worker/host mapreduce/worker/protocol)

kvd_unit(client HOT client/lib client/tools/atomic client/tools/file_import client/tools/history client/tools/rows
  client/tools/types)
kvd_unit(kvctl COLD client/kvctl client/tools)

kvd_unit(state HOT NO_EXCEPTIONS server/group server/storage)
kvd_unit(request HOT NO_EXCEPTIONS server/auth server/etcd/api server/etcd/requests server/request)
kvd_unit(node HOT NO_EXCEPTIONS server/backup/agent server/cluster server/node)
kvd_unit(standby HOT NO_EXCEPTIONS server/backup/standby server/cluster/standby)
kvd_unit(services HOT raft/transport/grpc server/console server/etcd/admin server/etcd/grpc server/grpc server/monitor)
kvd_unit(job_host HOT server/daemon/job_host)
kvd_unit(daemon COLD server/backup/s3 server/backup/targets server/daemon server/datadir server/demo server/etcd/gateway
  server/http)
