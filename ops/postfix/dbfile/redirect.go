package dbfile

// A Postfix without Berkeley DB can redirect the types hash and btree to others (see NON_BERKELEYDB_README in Postfix 3.11). main.cf then
// still says hash:/etc/postfix/virtual, while Postfix and postmap(1) use virtual.lmdb, and virtual.db is obsolete. Whoever looks at the
// file of a database must therefore ask Postfix for its real type.

import (
	"cmp"
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"postraft/dict"
	"postraft/ops/host/fsutil"
	"postraft/proxy/postcmd"
)

// retryInterval is how long Redirects waits before it repeats a question that Postfix has failed to answer.
const retryInterval = 10 * time.Second

// Redirects tells which databases a Postfix instance really opens. It runs postconf(1) only after main.cf or the installed Postfix has
// changed, so it is cheap enough for every poll of a file. It is not safe for concurrent use.
type Redirects struct {
	ConfigDir string // empty means the default instance

	defaultDir string // empty until it is needed
	answers    map[dict.Name]answer
}

// An answer is the database that Postfix opens for one table, with the versions of the files that have decided it.
type answer struct {
	opened   dict.Name
	mainCF   fs.FileInfo
	postconf fs.FileInfo
	failedAt time.Time // zero unless the latest question has failed
}

// Resolve returns the database that Postfix opens for a table, such as lmdb:/etc/postfix/virtual for hash:/etc/postfix/virtual.
//
// If Postfix cannot be asked, for example while main.cf has a syntax error, Resolve returns its previous result, because the running daemons
// keep their databases too. Without a previous result, it returns the table itself.
func (r *Redirects) Resolve(ctx context.Context, table dict.Name) dict.Name {
	if !dict.DatabaseTypeOf(table.Type).IsBerkeleyDB() {
		return table
	}
	previous, isKnown := r.answers[table]
	if time.Since(previous.failedAt) < retryInterval {
		return previous.opened
	}

	// The files are inspected first, so that an edit during the question causes another one. A missing file has a nil version.
	next := answer{opened: cmp.Or(previous.opened, table)}
	next.mainCF, _ = os.Stat(filepath.Join(r.configDir(ctx), "main.cf"))
	next.postconf, _ = os.Stat(postcmd.PostfixCommand("postconf"))
	isUnchanged := fsutil.Unchanged(previous.mainCF, next.mainCF) && fsutil.Unchanged(previous.postconf, next.postconf)
	if isKnown && isUnchanged && previous.failedAt.IsZero() {
		return previous.opened
	}

	databaseType, err := postcmd.AskDatabaseType(ctx, r.ConfigDir, table)
	if err != nil || dict.DatabaseSuffix(databaseType) == "" {
		next.failedAt = time.Now()
	} else {
		next.opened.Type = databaseType
	}
	if r.answers == nil {
		r.answers = map[dict.Name]answer{}
	}
	r.answers[table] = next
	return next.opened
}

func (r *Redirects) configDir(ctx context.Context) string {
	if dir := cmp.Or(r.ConfigDir, os.Getenv("MAIL_CONFIG"), r.defaultDir); dir != "" {
		return dir
	}
	defaults, _ := postcmd.AskDefaults(ctx, "postconf") // After an error, the question for the type fails too.
	r.defaultDir = defaults["config_directory"]
	return r.defaultDir
}

// FindFile returns the file of a table such as hash:/etc/postfix/virtual, or "" if there is none. Postfix 3.11 can redirect the
// types hash and btree to lmdb or cdb.
func FindFile(table string) string {
	name, isDatabase := ParseName(table)
	if !isDatabase {
		return ""
	}
	for _, databaseType := range append([]string{name.Type}, dict.RedirectTargetTypes()...) {
		path := name.Map + dict.DatabaseSuffix(databaseType)
		if !fsutil.IsMissing(path) {
			return path
		}
	}
	return ""
}
