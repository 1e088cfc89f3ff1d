package smtpdrestart

// A stamp is a dummy database file that smtpd(8) opens when it starts, but never searches. smtpd exits before its next client if one of
// its database files has been replaced, so replacing the stamp restarts it. This file replaces the stamps.
//
// That works only for a process that has the stamp open. If somebody deletes the file, or changes its type in main.cf, the agent builds it
// again, but cannot restart an smtpd that has started in between:
//
//	10:00:00   the stamp is deleted
//	10:00:01   an smtpd starts, without the stamp
//	10:00:02   the agent builds the stamp           areOpenInEverySMTPD is false
//	10:05:00   that smtpd exits by itself           areOpenInEverySMTPD is true
//
// Invariant: after the agent has built a stamp, it relies on the stamp only when all older smtpd processes have exited.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"postraft/dict"
	"postraft/dict/stale"
)

// A Stamp identifies the stamp of one Postfix instance.
type Stamp struct {
	ConfigDir string    // of the instance, such as /etc/postfix
	Name      dict.Name // such as hash:/var/lib/postraft-mirrors/postraft.defer.stamp
}

// Files writes the files of stamps. *mirror.StampFiles implements it.
type Files interface {
	Exists(ctx context.Context, configDir string, stamp dict.Name) bool
	Build(ctx context.Context, configDir string, stamp dict.Name) error
	Replace(stamp dict.Name) error
}

// Postfix inspects the configuration and the processes of the host's Postfix instances. *mta.Host implements it.
type Postfix interface {
	NamesRestartStamp(ctx context.Context, configDir string, stamp dict.Name) bool
	HasSMTPServerFrom(ctx context.Context, configDir string, before time.Time) (exists, isKnown bool)
}

// A stampWriter replaces stamps, and remembers which ones it had to build. Only one goroutine may use it.
type stampWriter struct {
	files   Files
	postfix Postfix
	builtAt map[Stamp]time.Time // only for the stamps that an older smtpd(8) may still lack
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

// areOpenInEverySMTPD reports whether all smtpd(8) processes that started while a stamp was missing have exited.
func (w *stampWriter) areOpenInEverySMTPD(ctx context.Context, stamps []Stamp) bool {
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
