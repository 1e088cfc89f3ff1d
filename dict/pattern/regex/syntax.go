package regex

// A Syntax is a parsed pattern. It is much larger than its Regex, so callers should not keep it.
type Syntax struct {
	root     *node
	groups   int
	posix    bool
	anchored bool // matches only at the start of the key
}

// CompilePCRE parses and compiles a pattern of PCRE2.
func CompilePCRE(pattern string, flags Flags) (*Regex, error) {
	syntax, err := ParsePCRE(pattern, flags)
	if err != nil {
		return nil, err
	}
	return syntax.Compile()
}

// CompilePOSIX parses and compiles a POSIX pattern.
func CompilePOSIX(pattern string, flags Flags) (*Regex, error) {
	syntax, err := ParsePOSIX(pattern, flags)
	if err != nil {
		return nil, err
	}
	return syntax.Compile()
}
