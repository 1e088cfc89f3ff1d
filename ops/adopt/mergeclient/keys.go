package mergeclient

import (
	"fmt"
	"strconv"
	"strings"

	"postraft/ops/api"
)

// DescribeKeys returns a line such as
//
//	added: "ann", "bob", and 3 more
//
// for each kind of change that has keys. A line lists at most limit keys.
func DescribeKeys(changes api.KeyChanges, limit int) []string {
	var lines []string
	if changes.AddedCount > 0 {
		lines = append(lines, "added: "+ListKeys(changes.Added, changes.AddedCount, limit))
	}
	if changes.ChangedCount > 0 {
		lines = append(lines, "changed: "+ListKeys(changes.Changed, changes.ChangedCount, limit))
	}
	if changes.DeletedCount > 0 {
		lines = append(lines, "deleted: "+ListKeys(changes.Deleted, changes.DeletedCount, limit))
	}
	return lines
}

// ListKeys quotes at most limit keys, and counts the others. total also counts the keys that the agent has not sent.
func ListKeys(keys []string, total, limit int) string {
	var words []string
	for _, key := range keys[:min(len(keys), limit)] {
		words = append(words, strconv.Quote(key))
	}
	if total > len(words) {
		words = append(words, fmt.Sprintf("and %d more", total-len(words)))
	}
	return strings.Join(words, ", ")
}
