package collection

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strconv"
	"strings"
)

// content describes the scalars of a Go value, which its JSON does not fully determine. It is
// computed only for a value whose JSON has a large integer or a replacement character.
type content struct {
	floats   map[float64]bool
	integers map[string]bool // the texts of all numbers that are not a float64
	escapes  int             // the occurrences of replacementEscape in its strings and raw messages
}

func contentOf(value any) *content {
	c := &content{floats: map[float64]bool{}, integers: map[string]bool{}}
	c.add(reflect.ValueOf(value), 0)
	return c
}

func (c *content) add(v reflect.Value, depth int) {
	const depthMax = 1000 // encoding/json ignores a cycle of embedded pointers
	if !v.IsValid() || depth > depthMax {
		return
	}
	switch t := v.Type(); {
	case t.Kind() == reflect.Pointer || t.Kind() == reflect.Interface:
		c.add(v.Elem(), depth+1)
	case implements(t, marshalerType):
		c.addMarshaled(v)
	case implements(t, textMarshalerType):
	case t.Kind() == reflect.Struct:
		for i := 0; i < t.NumField(); i++ {
			if m := memberOf(t.Field(i)); m.name != "" || m.promoted {
				c.add(v.Field(i), depth+1)
			}
		}
	case t.Kind() == reflect.Map:
		for entries := v.MapRange(); entries.Next(); {
			c.add(entries.Key(), depth+1)
			c.add(entries.Value(), depth+1)
		}
	case t.Kind() == reflect.Array || t.Kind() == reflect.Slice && t.Elem().Kind() != reflect.Uint8:
		for i := 0; i < v.Len(); i++ {
			c.add(v.Index(i), depth+1)
		}
	default:
		c.addScalar(v)
	}
}

func (c *content) addScalar(v reflect.Value) {
	switch {
	case v.Kind() == reflect.Float64:
		c.floats[v.Float()] = true
	case v.CanInt():
		c.integers[strconv.FormatInt(v.Int(), 10)] = true
	case v.CanUint():
		c.integers[strconv.FormatUint(v.Uint(), 10)] = true
	case v.Type() == reflect.TypeOf(json.Number("")):
		c.integers[v.String()] = true
	case v.Kind() == reflect.String:
		c.escapes += strings.Count(v.String(), replacementEscape)
	}
}

// addMarshaled takes the numbers of a json.Marshaler as they are. Its escapes count only in a raw
// message, because other types may have passed their strings to encoding/json.
func (c *content) addMarshaled(v reflect.Value) {
	if v.Type() == reflect.TypeOf(json.RawMessage{}) {
		c.escapes += bytes.Count(v.Bytes(), []byte(replacementEscape))
	}
	if v.CanAddr() {
		v = v.Addr()
	}
	if v.CanInterface() {
		data, _ := json.Marshal(v.Interface()) // a value that cannot be encoded has no numbers
		replaceNumbers(data, func(number []byte) string { c.integers[string(number)] = true; return "" })
	}
}
