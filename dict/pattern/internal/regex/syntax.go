package regex

// A Syntax is a parsed pattern. It is much larger than its Regex, so callers should not keep it.
type Syntax struct {
	root     *node
	groups   int
	posix    bool
	anchored bool // matches only at the start of the key
}
