// Package sqltext converts between Go values and the text forms of SQL values.
package sqltext

import (
	"database/sql/driver"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"kvd/internal/errs"
)

// Format returns the text of a parameter, or nil for NULL. It accepts the arguments of database/sql,
// durations, and the maps and slices of encoding/json.
func Format(arg any) ([]byte, error) {
	switch v := arg.(type) {
	case time.Duration:
		return fmt.Appendf(nil, "%d microseconds", v.Microseconds()), nil
	case map[string]any, []any:
		return json.Marshal(v)
	}
	value, err := driver.DefaultParameterConverter.ConvertValue(arg)
	switch v := value.(type) {
	case nil:
		return nil, err
	case []byte:
		return v, err
	case time.Time:
		value = v.Format("2006-01-02 15:04:05.999999-07:00:00")
	case float64:
		value = strings.Replace(strconv.FormatFloat(v, 'f', -1, 64), "Inf", "Infinity", 1)
	}
	return fmt.Append([]byte{}, value), err
}

// ParseRow converts a row of CSV. An empty field without quotes is NULL, which encoding/csv cannot
// distinguish from an empty text.
func ParseRow(row string, types []string) (_ []any, err error) {
	values, rest := make([]any, len(types)), row
	for i := range types {
		field, remainder, more := cutField(rest)
		if rest = remainder; field != "" {
			values[i], err = parse(unquote(field), types[i])
		}
		if err != nil || more != (i < len(types)-1) || strings.Count(field, `"`)%2 != 0 {
			return nil, errs.New(errs.Corruption, "the result row %.64q is not CSV of the types %q", row, types)
		}
	}
	return values, nil
}

func cutField(row string) (field, rest string, more bool) {
	quoted := false
	for i := 0; i < len(row); i++ {
		if row[i] == '"' {
			quoted = !quoted
		} else if row[i] == ',' && !quoted {
			return row[:i], row[i+1:], true
		}
	}
	return row, "", false
}

func unquote(field string) string {
	if len(field) < 2 || field[0] != '"' {
		return field
	}
	return strings.ReplaceAll(field[1:len(field)-1], `""`, `"`)
}

const timestamp = "2006-01-02 15:04:05"

var timeLayouts = map[string][]string{"date": {"2006-01-02"}, "timestamp": {timestamp},
	"timestamptz": {timestamp + "-07", timestamp + "-07:00", timestamp + "-07:00:00"}}

func parse(text, sqlType string) (any, error) {
	switch sqlType {
	case "boolean":
		return strconv.ParseBool(text)
	case "bigint":
		return strconv.ParseInt(text, 10, 64)
	case "double precision":
		return strconv.ParseFloat(text, 64)
	case "jsonb":
		return json.RawMessage(text), nil
	case "interval":
		return parseInterval(text), nil
	}
	for _, layout := range timeLayouts[sqlType] {
		if parsed, err := time.ParseInLocation(layout, text, time.UTC); err == nil {
			return parsed, nil
		}
	}
	return text, nil
}

// The numbers of digits keep the sum within the 292 years of a time.Duration.
var interval = regexp.MustCompile(`^(?:([+-]?\d{1,5}) days? ?)?(?:([+-]?\d{1,5}):(\d\d):(\d\d(?:\.\d+)?))?$`)

func parseInterval(text string) any {
	parts := interval.FindStringSubmatch(text)
	if parts == nil {
		return text
	}
	// An absent part fails to parse, and counts as 0.
	days, _ := strconv.Atoi(parts[1])
	clock, _ := time.ParseDuration(parts[2] + "h" + parts[3] + "m" + parts[4] + "s")
	return time.Duration(days)*24*time.Hour + clock
}
