package maincf

// Expand replaces references to parameters. ok is false if the text has another kind of expression, or an error.
//
// Deprecated: Use ExpandValue.
func Expand(text string, value func(name string) string) (expanded string, ok bool) {
	result, err := ExpandValue(text, func(name string) (string, bool) {
		return value(name), true
	})
	return result.Text, err == nil && !result.Computed
}
