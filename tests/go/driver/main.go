// Executes the steps of tests/python/conformance.txt with the Go client: a line of JSON in, a line
// of JSON out.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"kvd"
	"kvd/collection"
)

const long = time.Minute

var (
	ctx     = context.Background()
	db      *kvd.Client
	handles = map[string]any{}
)

type (
	// A value is decoded JSON. A missing one converts to zero values.
	value struct{ json any }
	// A step function receives the arguments of a step, and panics with its error.
	step func(args value) any
	list = []any
)

func (v value) text() string  { text, _ := v.json.(string); return text }
func (v value) bytes() []byte { return []byte(v.text()) }
func (v value) flag() bool    { return v.json == true }

func (v value) number() int {
	if v.json == nil {
		return 0
	}
	return must(strconv.Atoi(fmt.Sprint(v.json)))
}

func (v value) millis() time.Duration { return time.Duration(v.number()) * time.Millisecond }

func (v value) items() []value {
	items, _ := v.json.(list)
	return each(items, func(item any) value { return value{item} })
}

func (v value) at(i int) value { return value{v.json.(list)[i]} }

// split separates the name of a step from its arguments.
func (v value) split() (string, value) { return v.at(0).text(), value{v.json.(list)[1:]} }

// option returns a member of the object at the end of the arguments.
func (v value) option(name string) value {
	options, _ := v.at(len(v.items()) - 1).json.(map[string]any)
	return value{options[name]}
}

func each[From, To any](items []From, convert func(From) To) []To {
	converted := make([]To, len(items))
	for i, item := range items {
		converted[i] = convert(item)
	}
	return converted
}

func check(err error) any {
	if err != nil {
		panic(err)
	}
	return nil
}

func must[T any](result T, err error) T { check(err); return result }

func handle[T any](name value) *T { return handles[name.text()].(*T) }

func keep[T any](name value, object *T) *T { handles[name.text()] = object; return object }

var errorNames = map[error]string{kvd.ErrFailedPrecondition: "precondition", kvd.ErrInvalidArgument: "invalid",
	kvd.ErrNotFound: "not found", kvd.ErrWaitTimeout: "wait", kvd.ErrAborted: "aborted",
	collection.ErrUniqueViolation: "exists", kvd.ErrOutcomeUnknown: "unknown"}

func execute(name string, args value) (result any) {
	defer func() {
		if failure := recover(); failure != nil {
			fmt.Fprintln(os.Stderr, failure)
			result = fmt.Sprint("!", failure)
			for kind, name := range errorNames {
				if err, _ := failure.(error); errors.Is(err, kind) {
					result = "!" + name
				}
			}
		}
	}()
	for _, steps := range []map[string]step{keySteps, recipeSteps, dataSteps, loadSteps} {
		if run := steps[name]; run != nil {
			return run(args)
		}
	}
	panic("unknown step " + name)
}

func main() {
	config := kvd.ConfigFromEnv()
	config.Addresses, config.Timeout = strings.Split(os.Args[1], ","), long
	db = must(kvd.Connect(config))
	defer db.Close()
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for input.UseNumber(); input.More(); {
		var line value
		check(input.Decode(&line.json))
		check(output.Encode(execute(line.split())))
	}
}
