package kvd

import "io"

// An Iterator streams items to one goroutine. Unless Next has returned false, it holds a call open
// until it is closed or its context ends.
type Iterator[T any] struct {
	fetch   func() ([]T, error) // returns the next page, or io.EOF
	release func()
	page    []T
	item    T
	err     error
}

// Next advances to the next item. It returns false at the end and after an error: check Err.
func (it *Iterator[T]) Next() bool {
	if !it.fill() {
		return false
	}
	it.item, it.page = it.page[0], it.page[1:]
	return true
}

func (it *Iterator[T]) fill() bool {
	for len(it.page) == 0 && it.err == nil {
		it.page, it.err = it.fetch()
	}
	if it.err != nil {
		it.Close()
	}
	return it.err == nil
}

// Item returns the current item, which the caller may keep.
func (it *Iterator[T]) Item() T { return it.item }

// Err returns the error that has ended the iteration, if any.
func (it *Iterator[T]) Err() error {
	if it.err == io.EOF {
		return nil
	}
	return it.err
}

// Close ends the iteration. It may be called repeatedly.
func (it *Iterator[T]) Close() {
	it.page, it.err = nil, firstError(it.err, io.EOF)
	if it.release != nil {
		it.release()
	}
}

// All returns the remaining items.
func (it *Iterator[T]) All() ([]T, error) {
	var items []T
	for it.fill() {
		items, it.page = append(items, it.page...), nil
	}
	if err := it.Err(); err != nil {
		return nil, err
	}
	return items, nil
}

func mapIterator[From, To any](source *Iterator[From], convert func(From) (To, error)) *Iterator[To] {
	return &Iterator[To]{release: source.Close, fetch: func() ([]To, error) {
		if !source.Next() {
			return nil, source.err
		}
		item, err := convert(source.item)
		return []To{item}, err
	}}
}
