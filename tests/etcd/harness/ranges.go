package harness

// InRange tells whether a request's key and range end cover a key. An empty end covers the one
// key; an end of one zero byte covers all keys from the start on.
func InRange(key, start, end string) bool {
	if end == "" {
		return key == start
	}
	return key >= start && (end == "\x00" || key < end)
}
