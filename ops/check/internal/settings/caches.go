package settings

import (
	"fmt"
	"slices"

	"postraft/ops/check/internal/model"
)

// UnlimitedCaches returns a notice for each of the named tables, or of all, in which Postfix keeps a cache that has no max-entries.
// suggested is a limit that suits the memory of the cluster. Mail flows either way, so these are no problems.
func UnlimitedCaches(site *model.Site, tables model.Tables, names []string, suggested int64) []string {
	var notices []string
	for _, name := range cacheNames(site) {
		table := tables(name)
		isSelected := len(names) == 0 || slices.Contains(names, name)
		if !isSelected || table == nil || table.Settings.MaxEntries > 0 {
			continue
		}
		notice := fmt.Sprintf("the cache %s has no size limit, so a flood of clients could fill the memory that the other tables need; "+
			"run: postraft table set %s --max-entries %d", name, name, suggested)
		notices = append(notices, notice)
	}
	return notices
}

// cacheNames returns the sorted names of the raft tables that the daemons of any Postfix instance write.
func cacheNames(site *model.Site) []string {
	var names []string
	for _, instance := range site.Instances {
		for name, uses := range instance.Uses {
			if slices.ContainsFunc(uses, func(use model.Use) bool { return use.Write }) {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
