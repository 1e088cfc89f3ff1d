package tablecmd

// An import creates its table if necessary, so "table import virtaul FILE" succeeds, although Postfix never sees the entries. This file
// warns of that. It stays silent for an ordinary new table, because people import one before they name it in main.cf.

import (
	"context"
	"fmt"

	"postraft/cmd/internal/cli/hint"
	"postraft/dict/base/spelling"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// warnIfMistyped warns if the table that an import creates was probably meant to be another one.
func (c *importCommand) warnIfMistyped(ctx context.Context, table string) {
	agent := c.DetailsClient()
	purposes, err := agent.Purposes(ctx)
	if err != nil {
		return // The import itself has succeeded.
	}
	// After a dry run, the table does not exist, so the list lacks it.
	ownPurpose, err := agent.Purpose(ctx, table)
	if err != nil {
		return
	}
	purposes = append(purposes, ownPurpose)
	if warning := unusedTableWarning(table, c.options, purposes); warning != "" {
		c.Warnf("%s", warning)
	}
}

// unusedTableWarning returns the warning for a new table that no relay uses, or "" if nothing suggests a mistake.
func unusedTableWarning(table string, options tables.ImportOptions, purposes []api.TablePurpose) string {
	var used, others []string
	for _, purpose := range purposes {
		isUsed := len(purpose.UsedBy) > 0
		if purpose.Table == table {
			if isUsed {
				return ""
			}
			continue
		}
		others = append(others, purpose.Table)
		if isUsed {
			used = append(used, purpose.Table)
		}
	}

	// Whoever merges expects an existing table. That is evidence of a mistake even in a cluster without Postfix, which uses no table.
	candidates := used
	if options.Merge {
		candidates = others
	}
	const warning = "no relay uses the new table %s; %s"
	if meant := spelling.Closest(table, candidates); meant != "" {
		return fmt.Sprintf(warning, table, hint.DidYouMean([]string{meant}))
	}
	if options.Merge && len(used) > 0 {
		return fmt.Sprintf(warning, table, "check its name, or add it to main.cf")
	}
	return ""
}
