# The compilation units of the product (unity.cmake), and their optimisation. Without KVD_UNITY, only the levels apply.

# kvd_unit(NAME LEVEL FOLDER...): a folder belongs to the unit that lists it or its nearest parent. options.cmake has the
# flags of each level.
#
#   COLD   runs once for a start or for an operator's command
#   COOL   runs for each task, report or statement, but not for each request or record
#   WARM   runs for each request, and spends most of its time in libraries
#   HOT    requests and records spend their time here; also the level of folders without a unit
#   LOOPS  the inner loops of jobs
function(kvd_unit NAME LEVEL)
  foreach(FOLDER ${ARGN})
    set_property(GLOBAL PROPERTY KVD_UNIT_OF_${FOLDER} kvd_${NAME}_unit ${LEVEL})
  endforeach()
endfunction()

kvd_unit(types HOT proto/archive proto/foundation proto/items proto/types)
kvd_unit(collection HOT proto/collection)
kvd_unit(network HOT proto/foundation/runtime/grpc proto/foundation/tls proto/network/grpc)
kvd_unit(raft HOT raft/catchup raft/core raft/host raft/log raft/transport)
kvd_unit(rocks HOT raft/log/rocks raft/rocks server/storage/rocks)
kvd_unit(controller COOL shardctrler server/cluster/quotas server/cluster/records server/controller/backup
  server/controller/cluster server/controller/quotas server/controller/records server/controller/role server/health)

kvd_unit(sql_values HOT mapreduce/functions/query/syntax mapreduce/interface mapreduce/sql/values)
kvd_unit(job_loops LOOPS mapreduce/dataflow mapreduce/functions mapreduce/sql/executor mapreduce/sql/expression
  mapreduce/sql/functions mapreduce/sql/program)
kvd_unit(job_control COOL mapreduce/coordinator mapreduce/messages mapreduce/query mapreduce/runner mapreduce/sql
  mapreduce/tables mapreduce/worker/host mapreduce/worker/protocol)

kvd_unit(client HOT client/lib client/tools/atomic client/tools/file_import client/tools/history client/tools/rows
  client/tools/types)
kvd_unit(kvctl COOL client/kvctl client/tools)
kvd_unit(kvctl_admin COLD client/kvctl/auth client/kvctl/backup client/kvctl/cluster client/kvctl/jobs client/kvctl/restore
  client/kvctl/standby client/kvctl/text/cluster)

kvd_unit(state HOT server/group server/storage)
kvd_unit(request WARM server/admission server/auth server/etcd/api server/etcd/requests server/request)
kvd_unit(recipes WARM server/recipes)
kvd_unit(node WARM server/backup/agent server/backup/standby server/cluster server/controller server/node)
kvd_unit(services WARM raft/transport/grpc server/console server/daemon/job_host server/etcd/grpc server/grpc server/monitor)
kvd_unit(daemon COOL server/daemon server/etcd/gateway server/http)
kvd_unit(setup COLD server/backup/s3 server/backup/targets server/daemon/backup_host server/daemon/config
  server/daemon/identity server/daemon/program server/datadir server/demo server/etcd/admin server/grpc/backup)
