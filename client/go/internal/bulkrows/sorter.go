// Package bulkrows sorts the rows of a bulk change, and encodes them as the blocks of bulk.proto.
package bulkrows

import (
	"bufio"
	"container/heap"
	"encoding/gob"
	"io"
	"os"
	"sort"

	"kvd/internal/errs"
)

const rowOverheadBytes = 64

// A Row is a put or a delete.
type Row struct {
	Key, Value string
	TTLMs      uint64
	Delete     bool
}

// A Sorter keeps rows in memory, and spills sorted runs to an unnamed temporary file.
type Sorter struct {
	MemoryBytes int
	LastWins    bool // otherwise a repeated key is an error

	rows     []Row
	buffered int
	file     *os.File
	runEnds  []int64
}

// Add accepts rows in any order. After an error, the sorter can only be closed.
func (s *Sorter) Add(row Row) error {
	s.rows = append(s.rows, row)
	if s.buffered += len(row.Key) + len(row.Value) + rowOverheadBytes; s.buffered < s.MemoryBytes {
		return nil
	}
	return s.spill()
}

// memoryRun returns a function that yields the buffered rows by key and then by age, and io.EOF.
func (s *Sorter) memoryRun() func() (Row, error) {
	order := make([]int, len(s.rows))
	for i := range order {
		order[i] = i
	}
	sort.Slice(order, func(i, j int) bool {
		a, b := s.rows[order[i]].Key, s.rows[order[j]].Key
		return a < b || a == b && order[i] < order[j]
	})
	return func() (row Row, _ error) {
		if len(order) == 0 {
			return row, io.EOF
		}
		row, order = s.rows[order[0]], order[1:]
		return row, nil
	}
}

func (s *Sorter) spill() (err error) {
	if s.file == nil {
		if s.file, err = os.CreateTemp("", "kvd-bulk-"); err != nil {
			return err
		}
		os.Remove(s.file.Name()) // where an open file cannot be removed, Close does so
	}
	writer, next := bufio.NewWriterSize(s.file, blockBytes), s.memoryRun()
	encoder := gob.NewEncoder(writer)
	for row, end := next(); end == nil; row, end = next() {
		if err := encoder.Encode(&row); err != nil {
			return err
		}
	}
	if err := writer.Flush(); err != nil {
		return err
	}
	end, err := s.file.Seek(0, io.SeekCurrent)
	s.rows, s.buffered, s.runEnds = nil, 0, append(s.runEnds, end)
	return err
}

// Close discards the rows.
func (s *Sorter) Close() {
	if s.file != nil {
		s.file.Close()
		os.Remove(s.file.Name())
	}
	s.rows, s.file, s.runEnds = nil, nil, nil
}

type run struct {
	number int
	row    Row // has an empty key before the first read
	next   func() (Row, error)
}

type runHeap []*run

func (h runHeap) Len() int      { return len(h) }
func (h runHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h runHeap) Less(i, j int) bool {
	return h[i].row.Key < h[j].row.Key || h[i].row.Key == h[j].row.Key && h[i].number < h[j].number
}
func (h *runHeap) Push(r any) { *h = append(*h, r.(*run)) }
func (h *runHeap) Pop() (r any) {
	r, *h = (*h)[len(*h)-1], (*h)[:len(*h)-1]
	return r
}

func (s *Sorter) runs() (runs runHeap) {
	var start int64
	for _, end := range s.runEnds {
		decoder := gob.NewDecoder(bufio.NewReaderSize(io.NewSectionReader(s.file, start, end-start), blockBytes))
		heap.Push(&runs, &run{number: len(runs), next: func() (row Row, err error) {
			err = decoder.Decode(&row)
			return row, err
		}})
		start = end
	}
	heap.Push(&runs, &run{number: len(runs), next: s.memoryRun()})
	return runs
}

// Each visits one row for each key, in order. It can be called repeatedly.
func (s *Sorter) Each(visit func(Row) error) (err error) {
	for runs := s.runs(); len(runs) > 0; {
		row := runs[0].row
		if runs[0].row, err = runs[0].next(); err == io.EOF {
			heap.Pop(&runs)
		} else if err != nil {
			return err
		} else {
			heap.Fix(&runs, 0)
		}
		switch {
		case row.Key == "":
		case len(runs) == 0 || runs[0].row.Key != row.Key:
			if err := visit(row); err != nil {
				return err
			}
		case !s.LastWins:
			return errs.New(errs.InvalidArgument, "key %q occurs twice; LastWins allows that", row.Key)
		}
	}
	return nil
}
