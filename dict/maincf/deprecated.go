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

// Mention is the previous name of TableWord.
//
// Deprecated: Use TableWord.
type Mention = TableWord

// Mentions is the previous name of TableWords.
//
// Deprecated: Use TableWords.
func Mentions(value string) []*TableWord {
	return TableWords(value)
}

// Mentions is the previous name of Expander.TableWords.
//
// Deprecated: Use Expander.TableWords.
func (expand Expander) Mentions(value string) []*TableWord {
	return expand.TableWords(value)
}
