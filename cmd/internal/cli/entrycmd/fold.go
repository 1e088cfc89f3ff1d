package entrycmd

// Postfix folds a key to lower case before it looks it up. The commands that take a key do the same, unless --no-fold is given.

import (
	"bytes"
	"context"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/dict"
)

// foldKey returns a key as the table stores it, or unchanged if noFold is set.
func foldKey(ctx context.Context, a *app.App, table, key string, noFold bool) ([]byte, error) {
	if noFold {
		return []byte(key), nil
	}

	// Most keys fold in the same way in every table, which saves a request.
	foldedUTF8 := dict.Fold([]byte(key))
	foldedASCII := dict.AppendFoldAs(nil, []byte(key), true)
	if bytes.Equal(foldedUTF8, foldedASCII) {
		return foldedUTF8, nil
	}
	info, err := a.TableOrEmpty(ctx, table)
	if err != nil {
		return nil, err
	}
	if info.Settings.NoUTF8 {
		return foldedASCII, nil
	}
	return foldedUTF8, nil
}

func addNoFoldFlag(cmd *cobra.Command, noFold *bool) {
	cmd.Flags().BoolVar(noFold, "no-fold", false, "use the key as given, instead of folding it to lower case as Postfix does")
}
