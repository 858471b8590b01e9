package collection

import (
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"reflect"
	"strings"
	"time"
)

var (
	marshalerType     = reflect.TypeOf((*json.Marshaler)(nil)).Elem()
	textMarshalerType = reflect.TypeOf((*encoding.TextMarshaler)(nil)).Elem()
	timeType          = reflect.TypeOf(time.Time{})
	bigFloatType      = reflect.TypeOf(big.Float{})
	bigRatType        = reflect.TypeOf(big.Rat{})

	errNumberAsString = errors.New("it is a number in a JSON string, which does not sort by its value")
)

// checkField returns the reason why an index on a path of members of the type would be wrong. It
// accepts a path into a value whose JSON the type does not determine, such as an interface.
func checkField(t reflect.Type, path string) error {
	quoted := false
	for _, name := range strings.Split(path, ".") {
		switch t = indirect(t); {
		case t.Kind() == reflect.Interface || implements(t, marshalerType) && !isTime(t):
			return nil
		case implements(t, textMarshalerType) || t.Kind() != reflect.Map && t.Kind() != reflect.Struct:
			return fmt.Errorf("the JSON of %v is not an object, so it has no member %q", t, name)
		case t.Kind() == reflect.Map:
			t, quoted = t.Elem(), false
		default:
			found, ok := findMember(t, name)
			if !ok {
				return fmt.Errorf("the JSON of %v has no member %q: check the names and the json tags of its fields", t, name)
			}
			t, quoted = found.Type, found.quoted
		}
	}
	if t = indirect(t); quoted && isNumber(t) && !implements(t, marshalerType) && !implements(t, textMarshalerType) {
		return errNumberAsString
	}
	return checkScalar(t)
}

// checkScalar refuses a type whose JSON an index cannot hold, or would not sort like its values.
func checkScalar(t reflect.Type) error {
	switch t = indirect(t); {
	case t.Kind() == reflect.String:
	case isTime(t):
		return errors.New("the JSON text of a time.Time depends on its zone, and does not sort by time: " +
			"index an integer, such as UnixMilli()")
	case t == bigFloatType || t == bigRatType:
		return errNumberAsString
	case implements(t, marshalerType) || implements(t, textMarshalerType):
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return errors.New("the Base64 text of a []byte does not sort like its bytes: index a hexadecimal string")
	case t.Kind() != reflect.Interface && t.Kind() != reflect.Bool && !isNumber(t):
		return fmt.Errorf("it has the type %v, but an index has only strings, numbers, booleans and null", t)
	}
	return nil
}

func indirect(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}

func implements(t, marshaler reflect.Type) bool { return reflect.PointerTo(t).Implements(marshaler) }

func isNumber(t reflect.Type) bool {
	return reflect.Int <= t.Kind() && t.Kind() <= reflect.Float64 || t == reflect.TypeOf(json.Number(""))
}

// isTime also recognises a struct that embeds a time.Time, unless it replaces the time's JSON.
func isTime(t reflect.Type) bool {
	if t.Kind() != reflect.Struct || t == timeType {
		return t == timeType
	}
	if field, ok := t.FieldByName("Time"); !ok || !field.Anonymous || field.Type != timeType || len(field.Index) > 1 {
		return false
	}
	text, _ := json.Marshal(reflect.New(t).Interface())
	return string(text) == `"0001-01-01T00:00:00Z"`
}

// A member is a field of a struct as encoding/json treats it.
type member struct {
	reflect.StructField
	name     string // empty if the field is omitted, or its own fields are promoted
	promoted bool
	tagged   bool // the tag has the name
	quoted   bool // the tag has the option "string"
}

func memberOf(field reflect.StructField) member {
	tag := field.Tag.Get("json")
	name, options, _ := strings.Cut(tag, ",")
	m := member{StructField: field, tagged: name != "", quoted: strings.Contains(","+options+",", ",string,")}
	switch embedsStruct := field.Anonymous && indirect(field.Type).Kind() == reflect.Struct; {
	case tag == "-" || !field.IsExported() && !embedsStruct:
	case m.tagged:
		m.name = name
	case embedsStruct:
		m.promoted = true
	default:
		m.name = field.Name
	}
	return m
}

// findMember follows the rules of encoding/json: the least nested fields with the name count, of
// these the tagged ones, and a name that is still ambiguous is omitted.
func findMember(t reflect.Type, name string) (member, bool) {
	visited := map[reflect.Type]bool{}
	for level := []reflect.Type{t}; len(level) > 0; {
		var next []reflect.Type
		candidates := map[bool][]member{} // by whether they are tagged
		for _, one := range level {
			visited[one] = true
		}
		for _, one := range level {
			for i := 0; i < one.NumField(); i++ {
				if m := memberOf(one.Field(i)); m.promoted && !visited[indirect(m.Type)] {
					next = append(next, indirect(m.Type))
				} else if m.name == name && name != "" {
					candidates[m.tagged] = append(candidates[m.tagged], m)
				}
			}
		}
		if found := candidates[len(candidates[true]) > 0]; len(found) > 0 {
			return found[0], len(found) == 1
		}
		level = next
	}
	return member{}, false
}
