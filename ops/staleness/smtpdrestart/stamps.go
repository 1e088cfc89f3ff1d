package smtpdrestart

// A stamp is a dummy database file that smtpd(8) opens when it starts, but never searches. smtpd exits before its next client if one of
// its database files has been replaced, so replacing the stamp restarts it. This file replaces the stamps.
//
// That works only for a process that has the stamp open. A process lacks it if the file was missing or damaged when the process started, or
// if Postfix's configuration did not name it yet:
//
//	10:00:00   the stamp is emptied
//	10:00:01   an smtpd starts, without the stamp
//	10:00:02   the agent builds the stamp           areOpenInEverySMTPD is false
//	10:05:00   that smtpd exits by itself           areOpenInEverySMTPD is true
//
// Invariant: the agent relies on a stamp only when every smtpd process has exited that started before the stamp was usable. A stamp is
// usable while its file is intact and the configuration names it.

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
	IsIntact(ctx context.Context, configDir string, stamp dict.Name) bool
	ChangedAt(ctx context.Context, configDir string, stamp dict.Name) (time.Time, error)
	Build(ctx context.Context, configDir string, stamp dict.Name) error
	Replace(stamp dict.Name) error
}

// Postfix inspects the configuration and the processes of the host's Postfix instances. *mta.Host implements it.
type Postfix interface {
	NamesRestartStamp(ctx context.Context, configDir string, stamp dict.Name) bool
	ConfiguredAt(configDir string) (time.Time, error)
	HasSMTPServerFrom(ctx context.Context, configDir string, before time.Time) (exists, isKnown bool)
}

// A stampWriter replaces stamps, and remembers since when they are usable. Only one goroutine may use it.
type stampWriter struct {
	files       Files
	postfix     Postfix
	usableSince map[Stamp]time.Time // only for the stamps that an older smtpd(8) may still lack
}

// noteNewlyConfigured records since when some stamps are certain to be usable, unless they turn out to be damaged. The agent has not
// watched them so far, so it takes the last change of the files on which they depend.
func (w *stampWriter) noteNewlyConfigured(ctx context.Context, stamps []Stamp) {
	for _, stamp := range stamps {
		configuredAt, configErr := w.postfix.ConfiguredAt(stamp.ConfigDir)
		writtenAt, fileErr := w.files.ChangedAt(ctx, stamp.ConfigDir, stamp.Name)
		switch {
		case configErr != nil || fileErr != nil:
			w.usableSince[stamp] = time.Now()
		case configuredAt.After(writtenAt):
			w.usableSince[stamp] = configuredAt
		default:
			w.usableSince[stamp] = writtenAt
		}
	}
}

func (w *stampWriter) needsBuild(ctx context.Context, stamps []Stamp) bool {
	return slices.ContainsFunc(stamps, func(stamp Stamp) bool { return !w.files.IsIntact(ctx, stamp.ConfigDir, stamp.Name) })
}

// replaceAll replaces some stamps, and builds those that are missing or damaged.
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
	if !w.files.IsIntact(ctx, stamp.ConfigDir, stamp.Name) {
		if !w.postfix.NamesRestartStamp(ctx, stamp.ConfigDir, stamp.Name) {
			return nil // "postraft adopt --leave" has just removed it.
		}
		err := w.files.Build(ctx, stamp.ConfigDir, stamp.Name)
		w.usableSince[stamp] = time.Now() // Even after a failure, because somebody else may build it later.
		if err != nil {
			return err
		}
	}
	return w.files.Replace(stamp.Name)
}

// areOpenInEverySMTPD reports whether all smtpd(8) processes that started before a stamp was usable have exited.
func (w *stampWriter) areOpenInEverySMTPD(ctx context.Context, stamps []Stamp) bool {
	for _, stamp := range stamps {
		usableSince, isInDoubt := w.usableSince[stamp]
		if isInDoubt && w.mayHaveOlderSMTPD(ctx, stamp.ConfigDir, usableSince) {
			return false
		}
		delete(w.usableSince, stamp)
	}
	return true
}

// mayHaveOlderSMTPD reports whether an instance may still run an smtpd(8) that started before a time. If its processes are not visible,
// as in another container, they are assumed to exit within stale.NewDomainTime.
func (w *stampWriter) mayHaveOlderSMTPD(ctx context.Context, configDir string, before time.Time) bool {
	exists, isKnown := w.postfix.HasSMTPServerFrom(ctx, configDir, before)
	if !isKnown {
		return stale.IsRecent(before)
	}
	return exists
}
