package mirror

// The restart stamp (package stamp) belongs to no mirror, but its files are built and replaced like those of a mirror's stamp. Package
// smtpdrestart decides when.

import (
	"context"
	"io/fs"

	"postraft/dict"
	"postraft/ops/host/fsutil"
	"postraft/ops/postfix/dbfile"
)

// StampFiles writes restart stamps. Its methods take a stamp as the Postfix in configDir names it. The zero value is ready for use by one
// goroutine.
type StampFiles struct {
	redirects map[string]*dbfile.Redirects // by configuration directory
}

// Exists reports whether the file that Postfix would open exists.
func (f *StampFiles) Exists(ctx context.Context, configDir string, stamp dict.Name) bool {
	return !fsutil.IsMissing(dbfile.FileOf(f.opened(ctx, configDir, stamp).String()))
}

// Build installs the empty database that Postfix would open.
func (f *StampFiles) Build(ctx context.Context, configDir string, stamp dict.Name) error {
	builder := &Mirror{Target: stamp, ConfigDir: configDir}
	return builder.buildStamp(ctx, f.opened(ctx, configDir, stamp))
}

// Replace replaces the files of all types, because a process may have opened the stamp before its type was changed.
func (*StampFiles) Replace(stamp dict.Name) error {
	suffixes := suffixesOfStamp(stamp.Map)
	if len(suffixes) == 0 {
		return fs.ErrNotExist
	}
	return replaceWithCopies(stamp.Map, suffixes)
}

func (f *StampFiles) opened(ctx context.Context, configDir string, stamp dict.Name) dict.Name {
	if f.redirects == nil {
		f.redirects = map[string]*dbfile.Redirects{}
	}
	if f.redirects[configDir] == nil {
		f.redirects[configDir] = &dbfile.Redirects{ConfigDir: configDir}
	}
	return f.redirects[configDir].Resolve(ctx, stamp)
}
