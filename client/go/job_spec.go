package kvd

import pb "kvd/kvdpb"

// A JobSpec describes a MapReduce job. Its fields match the options of "kvctl job run".
type JobSpec struct {
	Name     string
	Template string // such as "word-count"; supplies the functions that are not set
	Params   map[string]string
	Inputs   []Range
	At       uint64 // the timestamp of the input; the default is the start of the job

	Map, Combine, Reduce, Partition *pb.Code
	Aggregator                      pb.JobSpec_Aggregator
	Top                             uint32
	Order                           pb.JobSpec_Order
	Reducers                        uint32

	Output     string // a key prefix; without it, the stores keep the rows as files
	Merge      bool   // keeps the other keys of Output
	Replace    bool   // also replaces keys of Output that no job has written
	Continuous bool   // keeps Output up to date until the job is cancelled

	AllowEmpty bool
	Priority   uint32
	SplitBytes uint64
	Limits     *pb.JobLimits
}

// Builtin is a built-in function of a job.
func Builtin(name string) *pb.Code { return &pb.Code{Code: &pb.Code_Builtin{Builtin: name}} }

// Lua is a function in a Lua script.
func Lua(source string) *pb.Code { return &pb.Code{Code: &pb.Code_Lua{Lua: source}} }

// Python is a function in a Python script.
func Python(source string) *pb.Code { return &pb.Code{Code: &pb.Code_Python{Python: source}} }

// Native is a function in a worker program that the stores have.
func Native(name string) *pb.Code { return &pb.Code{Code: &pb.Code_Native{Native: name}} }

// Pipe is a command line that reads records and writes rows as lines.
func Pipe(command string) *pb.Code { return &pb.Code{Code: &pb.Code_Pipe{Pipe: command}} }

func (s *JobSpec) message() *pb.JobSpec {
	m := &pb.JobSpec{Name: s.Name, Recipe: s.Template, Parameters: s.Params, Timestamp: s.At,
		Map: s.Map, Combine: s.Combine, Reduce: s.Reduce, Partition: s.Partition,
		Aggregator: s.Aggregator, Top: s.Top, Order: s.Order, Reducers: s.Reducers,
		Output:   &pb.JobOutput{Kind: pb.JobOutput_JSON_LINES, Prefix: []byte(s.Output), ReplaceAll: s.Replace},
		Standing: s.Continuous, AllowEmpty: s.AllowEmpty, Priority: s.Priority,
		SliceBytes: s.SplitBytes, Limits: s.Limits}
	if s.Name == "" && s.Template == "" {
		m.Name = "job"
	}
	if s.Merge {
		m.Output.Kind = pb.JobOutput_MERGE
	} else if s.Output != "" {
		m.Output.Kind = pb.JobOutput_REPLACE
	}
	for _, keys := range s.Inputs {
		input := &pb.JobInput{Input: &pb.JobInput_Range{Range: keys.message()}}
		// The stores find the descriptor of a table only for a prefix.
		if keys == Prefix(keys.Start) {
			input.Input = &pb.JobInput_Prefix{Prefix: []byte(keys.Start)}
		}
		m.Inputs = append(m.Inputs, input)
	}
	return m
}
