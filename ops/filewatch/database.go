package filewatch

// Postfix reads the database of an indexed table, and not its source text, which some panels do not even keep. The path of such a watched
// file is the name of its table, such as hash:/etc/postfix/virtual. The Watcher looks at virtual.db for changes, and lists its entries.

import (
	"bytes"
	"context"
	"io"

	"postraft/dict"
	"postraft/ops/internal/postfix/dbfile"
	"postraft/proxy/postcmd"
)

func (w *Watcher) isDatabase() bool {
	_, isDatabase := dbfile.ParseName(w.Path)
	return isDatabase
}

// listDatabase returns the entries of a database as source text, and the options with which to parse that.
func (w *Watcher) listDatabase(ctx context.Context, name dict.Name, options dict.SourceOptions) (io.Reader, dict.SourceOptions, error) {
	postfix := postcmd.Commands(w.ConfigDir)
	options.Verbatim = true
	options.Aliases = dbfile.IsAliases(ctx, postfix, name)
	text, err := dbfile.Text(ctx, postfix, name, options)
	if err != nil {
		return nil, options, w.unreadableError(err)
	}
	return bytes.NewReader(text), options, nil
}
