package mta

// This file keeps a Host up to date in the background. When an edit leaves a fault in main.cf or master.cf, the agent continues with the
// last good version of the files and warns about it. That version is saved in the data directory, so that it survives a restart.

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"time"

	"postraft/ops/api"
	"postraft/ops/host/fsutil"
	"postraft/ops/host/task"
	"postraft/ops/postfix"
)

// defaultPollInterval is how often Run compares the files with their snapshots. Notifications of the kernel would miss a file that a
// symbolic link or a mount replaces, as Kubernetes does.
const defaultPollInterval = time.Second

// Run renews the snapshots when their files change, until ctx ends. It saves the good ones in the data directory, and keeps a warning for
// each instance of this agent whose files have a fault.
func (h *Host) Run(ctx context.Context, warnings *task.Warnings) {
	var handled *state // the latest state that has been both reported and saved
	var reported map[task.Failure]error
	task.Every(ctx, cmp.Or(h.PollInterval, defaultPollInterval), func() {
		s, err := h.scan(ctx, retryAfterAWhile)
		if err != nil || s == handled {
			return
		}

		failures := s.failures()
		// Reporting a nil cause clears the warning of a fault that is gone.
		for failure := range reported {
			warnings.Report(failure, failures[failure])
		}
		for failure, cause := range failures {
			warnings.Report(failure, cause)
		}
		reported = failures

		err = s.save()
		warnings.Report(task.Failure{Setting: "data_dir", Effect: "the last good configuration of Postfix is not saved"}, err)
		if err == nil {
			handled = s
		}
	})
}

// Watch calls update at once, and again whenever LastGood may have another result, until ctx ends. It relies on Run to notice changes.
func (h *Host) Watch(ctx context.Context, update func()) {
	for ctx.Err() == nil {
		changedCh := h.Changed()
		update()
		select {
		case <-changedCh:
		case <-ctx.Done():
		}
	}
}

// failures returns a warning for each instance with a fault. It leaves out those that have nothing to do with postraft.
func (s *state) failures() map[task.Failure]error {
	failures := map[task.Failure]error{}
	for _, dir := range s.own {
		e := s.entries[dir]
		// A host without Postfix is normal. But an agent that serves Postfix on its own sockets has been told where the files are,
		// so their absence is a fault.
		mustExist := s.settings.OwnSockets && dir == s.settings.ConfigDir
		isExpected := !e.isAbsent || mustExist
		if e.reading.Fault != nil && isExpected && s.isInUse(e, nil) {
			failures[task.Failure{Setting: "postfix_config", Effect: e.effect()}] = e.advice()
		}
	}
	return failures
}

// effect says what the fault of an instance means for the agent.
func (e *entry) effect() string {
	subject := "the configuration of Postfix in " + e.reading.Dir
	switch {
	case !e.lastGood.isKnown():
		return subject + " is not known, so changes are not checked against it, stale tables reject new recipients, " +
			"and the standby cannot answer for it"
	case e.reading.LastGood == nil:
		return subject + " has a fault, so the agent uses only the rest of it"
	default:
		return subject + " cannot be used as it is now, so the agent uses the last good one"
	}
}

// advice returns the fault of an instance with the step that removes it.
func (e *entry) advice() error {
	err := api.Errorf(api.Config, "%v", e.fault())
	switch {
	case errors.Is(e.reading.Fault, fs.ErrPermission):
		return err.Advise("let the agent's user read main.cf and master.cf, and search their directory")
	case errors.Is(e.reading.Fault, fs.ErrNotExist):
		return err.Advise("put the file in place, or set postfix_config to the directory that has it")
	default:
		return err.Advise(`correct this before Postfix is reloaded; "postfix -c %s check" shows whether it is correct`, e.reading.Dir)
	}
}

// save stores the last good files of the instances that use this agent, and removes those of the ones that are gone.
func (s *state) save() error {
	if s.settings.DataDir == "" {
		return nil
	}
	store := postfix.Store(s.settings.DataDir)
	var errs []error
	for _, dir := range s.own {
		e := s.entries[dir]
		switch {
		case e.isAbsent && fsutil.IsMissing(dir):
			errs = append(errs, store.Remove(dir))
		case e.reading.LastGood != nil && s.isInUse(e, nil):
			errs = append(errs, store.Save(e.reading.LastGood.Files))
		}
	}
	return errors.Join(errs...)
}
