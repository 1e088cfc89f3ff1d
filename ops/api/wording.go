package api

import (
	"context"
	"slices"
	"strings"
)

// plainText tidies the text of an error for a person. Each layer that wraps an error may name its class again, and those of package
// context speak of Go instead of the request.
func plainText(text string) string {
	text = strings.NewReplacer(context.DeadlineExceeded.Error(), "timed out", context.Canceled.Error(), "interrupted").Replace(text)
	var kept []string
	for clause := range strings.SplitSeq(text, ": ") {
		isRepeated := len(kept) > 0 && clause == kept[len(kept)-1] || namesClass(clause) && slices.Contains(kept, clause)
		if !isRepeated {
			kept = append(kept, clause)
		}
	}
	return strings.Join(kept, ": ")
}

// namesClass reports whether a clause is the text of one of errorClasses.
func namesClass(clause string) bool {
	for _, class := range errorClasses {
		if clause == class.err.Error() {
			return true
		}
	}
	return false
}
