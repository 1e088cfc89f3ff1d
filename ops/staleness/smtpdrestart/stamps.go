package smtpdrestart

// A stamp restarts only the processes that have it open. "postraft adopt" builds it before Postfix names it, so that is usually all of them.
// But somebody may delete the file, or change its type in main.cf. The agent then builds it again, and an smtpd(8) that has started in
// between runs without it.
//
// Invariant: a stamp that the agent had to build counts only when all older smtpd processes have exited.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"postraft/dict"
	"postraft/dict/stale"
)

// A Stamp is a restart stamp, as one Postfix instance names it.
type Stamp struct {
	ConfigDir string
	Name      dict.Name
}

// Files writes the files of stamps. *mirror.StampFiles implements it.
type Files interface {
	Exists(ctx context.Context, configDir string, stamp dict.Name) bool
	Build(ctx context.Context, configDir string, stamp dict.Name) error
	Replace(stamp dict.Name) error
}

// Postfix looks at the Postfix instances of the host. *mta.Host implements it.
type Postfix interface {
	NamesRestartStamp(ctx context.Context, configDir string, stamp dict.Name) bool
	HasSMTPServerFrom(ctx context.Context, configDir string, before time.Time) (exists, isKnown bool)
}

// A stampWriter is for one goroutine.
type stampWriter struct {
	files   Files
	postfix Postfix
	builtAt map[Stamp]time.Time // the stamps that some smtpd(8) may lack
}

func (w *stampWriter) isAnyMissing(ctx context.Context, stamps []Stamp) bool {
	return slices.ContainsFunc(stamps, func(stamp Stamp) bool { return !w.files.Exists(ctx, stamp.ConfigDir, stamp.Name) })
}

// replaceAll replaces some stamps, and builds those that are missing.
func (w *stampWriter) replaceAll(ctx context.Context, stamps []Stamp) error {
	var failures []error
	for _, stamp := range stamps {
		if err := w.replace(ctx, stamp); err != nil {
			failures = append(failures, fmt.Errorf("replace the stamp %s: %w; let the agent's user write to its directory, "+
				`or run "postfix reload" after each change of a domain`, stamp.Name, err))
		}
	}
	return errors.Join(failures...)
}

func (w *stampWriter) replace(ctx context.Context, stamp Stamp) error {
	if !w.files.Exists(ctx, stamp.ConfigDir, stamp.Name) {
		if !w.postfix.NamesRestartStamp(ctx, stamp.ConfigDir, stamp.Name) {
			return nil // "postraft adopt --leave" has just removed it.
		}
		err := w.files.Build(ctx, stamp.ConfigDir, stamp.Name)
		w.builtAt[stamp] = time.Now() // Even after a failure, because somebody else may build it later.
		if err != nil {
			return err
		}
	}
	return w.files.Replace(stamp.Name)
}

// areOpenEverywhere reports whether no smtpd(8) is left from a time when one of some stamps was missing.
func (w *stampWriter) areOpenEverywhere(ctx context.Context, stamps []Stamp) bool {
	for _, stamp := range stamps {
		builtAt, wasMissing := w.builtAt[stamp]
		if wasMissing && w.mayHaveOlderSMTPD(ctx, stamp.ConfigDir, builtAt) {
			return false
		}
		delete(w.builtAt, stamp)
	}
	return true
}

// mayHaveOlderSMTPD reports whether an instance may still run an smtpd(8) that started before builtAt. If its processes are not visible,
// as in another container, they are assumed to exit within stale.NewDomainTime.
func (w *stampWriter) mayHaveOlderSMTPD(ctx context.Context, configDir string, builtAt time.Time) bool {
	exists, isKnown := w.postfix.HasSMTPServerFrom(ctx, configDir, builtAt)
	if !isKnown {
		return stale.IsRecent(builtAt)
	}
	return exists
}
