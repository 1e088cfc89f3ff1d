package filewatch

// Postfix reads the database of an indexed table, and not its source text, which some panels do not even keep. The path of such a watched
// file is the name of its table, such as hash:/etc/postfix/virtual. The Watcher looks at virtual.db for changes, and lists its entries.
//
// A site can change the type of that table while the agent runs: by editing main.cf, or by letting Postfix 3.11 redirect hash to another
// type. virtual.db is then obsolete, so the Watcher moves on to the file that Postfix opens, such as virtual.lmdb.

import (
	"bytes"
	"context"
	"io"

	"postraft/dict"
	"postraft/ops/postfix/dbfile"
	"postraft/proxy/postcmd"
)

func (w *Watcher) isDatabase() bool {
	_, isDatabase := dbfile.ParseName(w.Path)
	return isDatabase
}

// followType finds out which database Postfix opens now, and reports whether that is another one than at the previous poll.
func (w *Watcher) followType(ctx context.Context) (hasChanged bool) {
	table, isDatabase := dbfile.ParseName(w.Path)
	if !isDatabase {
		return false
	}
	inMainCF := w.current.NameInMainCF
	if inMainCF.Map == table.Map && dict.DatabaseSuffix(inMainCF.Type) != "" {
		table = inMainCF
	}
	if w.redirects == nil {
		w.redirects = &dbfile.Redirects{ConfigDir: w.ConfigDir}
	}

	previous := w.opened
	w.opened = w.redirects.Resolve(ctx, table)
	if previous == (dict.Name{}) || previous == w.opened {
		return false
	}
	w.Logger.Info("watched database has another type", "table", w.Table, "file", dbfile.FileOf(w.realPath()))
	return true
}

// realPath returns Path, but for a database with the type as which Postfix opens it.
func (w *Watcher) realPath() string {
	if w.opened == (dict.Name{}) {
		return w.Path
	}
	return w.opened.String()
}

// hasOtherType reports whether Postfix opens the database with another type than that in Path.
func (w *Watcher) hasOtherType() bool {
	return w.realPath() != w.Path
}

// listDatabase returns the entries of a database as source text, and the options with which to parse that.
func (w *Watcher) listDatabase(ctx context.Context, name dict.Name, options dict.SourceOptions) (io.Reader, dict.SourceOptions, error) {
	postfix := postcmd.Commands(w.ConfigDir)
	options.Verbatim = true
	listing, err := dbfile.List(ctx, postfix, name, options)
	if err != nil {
		return nil, options, w.unreadableError(err)
	}
	return bytes.NewReader(listing.Text), listing.Format, nil
}
