// Package task supports the agent's background tasks: it runs them periodically, and turns their
// failures into warnings for the agent's status.
package task

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"postraft/ops/api"
)

// Every calls fn at once, and then once per interval until ctx ends. Calls never overlap.
func Every(ctx context.Context, interval time.Duration, fn func()) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for ctx.Err() == nil {
		fn()
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
}

// A Failure identifies one way in which a task can fail. It is the key of a warning.
type Failure struct {
	// Setting is the setting in postraft.cf whose task cannot do its job. The metrics count
	// failures by it. It is empty for a problem that does not stop the task.
	Setting string

	// Effect describes the consequence, such as "no snapshots are saved in /var/backups". It is
	// shown to every token, so it must not contain keys or values.
	Effect string

	Table  string     // the table that misses changes because of the failure; may be empty
	Origin api.Origin // the cause that the failure shares with others; may be zero
	Node   string     // the node on which the task runs, if all nodes report its failure
	Impact api.Impact // on the mail of this relay; empty if it follows from the Setting
}

// An activeFailure is a Failure with its latest error.
type activeFailure struct {
	Failure
	since      time.Time
	cause      string
	advice     string
	lacksSpace bool
}

func (f activeFailure) warning() api.Warning {
	warning := api.Warning{
		Kind:    api.WarnTask,
		Setting: f.Setting,
		Text:    f.Effect,
		Table:   f.Table,
		Origin:  f.Origin,
		Impact:  f.Impact,
		Since:   f.since,
		Cause:   f.cause,
		Advice:  f.advice,
	}
	if f.Node != "" {
		warning.Nodes = []string{f.Node}
	}
	if f.lacksSpace {
		warning.Origin = api.Origin{Kind: api.OriginDisk}
	}
	return warning
}

// Warnings holds the current failures of background tasks. It is safe for concurrent use.
type Warnings struct {
	Logger *slog.Logger

	mu     sync.Mutex      // guards the fields below
	active []activeFailure // oldest first
	scopes []*Warnings
}

// Scope returns the Warnings for a task that may be stopped. List includes them until remove is called.
func (w *Warnings) Scope() (scope *Warnings, remove func()) {
	scope = &Warnings{Logger: w.Logger}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.scopes = append(w.scopes, scope)
	return scope, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.scopes = slices.DeleteFunc(w.scopes, func(other *Warnings) bool { return other == scope })
	}
}

// Report records the outcome of a task's latest attempt. A non-nil err adds or updates the warning
// for the failure, and is logged unless it repeats the previous error, or an earlier failure has the same origin.
// A nil err clears the warning.
func (w *Warnings) Report(failure Failure, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	matches := func(active activeFailure) bool {
		return active.Setting == failure.Setting && active.Effect == failure.Effect && active.Origin == failure.Origin
	}
	if err == nil {
		w.active = slices.DeleteFunc(w.active, matches)
		return
	}

	index := slices.IndexFunc(w.active, matches)
	if index < 0 {
		index = len(w.active)
		w.active = append(w.active, activeFailure{since: time.Now()})
	}
	active := &w.active[index]
	active.Failure = failure
	cause, advice := explain(err)
	cause = oneLine(cause)
	advice = oneLine(advice)
	if active.cause == cause && active.advice == advice {
		return
	}
	active.cause = cause
	active.advice = advice
	active.lacksSpace = errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)

	hasSameOrigin := func(earlier activeFailure) bool { return earlier.Origin == failure.Origin }
	if failure.Origin == (api.Origin{}) || !slices.ContainsFunc(w.active[:index], hasSameOrigin) {
		w.log(active.warning(), err)
	}
}

// log logs a new or changed warning.
func (w *Warnings) log(warning api.Warning, err error) {
	text, advice := explain(err)
	if advice != "" {
		text += "; " + advice
	}
	text = oneLine(text)
	if warning.Origin.Kind == api.OriginDatabase {
		w.Logger.Warn("cannot synchronize tables from a database", "database", warning.Origin.Name, "err", text)
		return
	}

	// A transient error needs nobody's attention.
	level := slog.LevelWarn
	if api.HasKind(err, api.Retry) {
		level = slog.LevelInfo
	}
	name := api.Warning{Setting: warning.Setting, Text: warning.Text}.String()
	w.Logger.Log(context.Background(), level, "background task failed", "task", name, "err", text)
}

// explain returns the text of a task's error, and the advice for the operator. The advice is empty if there is none, or if the text has it.
func explain(err error) (cause, advice string) {
	classified := api.Classify(err)
	switch {
	case classified.Next == "" && classified.Reason == api.ReasonUnavailable:
		return err.Error(), "" // The usual advice is to read the status, which is where this text appears.
	case classified.Next == "":
		return err.Error(), api.ForOperator(err).Next
	case err.Error() == classified.Error():
		return classified.Text, classified.Next
	default:
		return err.Error(), "" // err joins several errors, or wraps one in a text of its own.
	}
}

// oneLine joins the lines of a text, of which errors.Join writes one for each error.
func oneLine(text string) string {
	return strings.ReplaceAll(text, "\n", "; ")
}

// List returns the current warnings, oldest first.
func (w *Warnings) List() []api.Warning {
	w.mu.Lock()
	defer w.mu.Unlock()
	var list []api.Warning
	for _, active := range w.active {
		list = append(list, active.warning())
	}
	for _, scope := range w.scopes {
		list = append(list, scope.List()...)
	}
	slices.SortStableFunc(list, func(a, b api.Warning) int { return a.Since.Compare(b.Since) })
	return list
}

// Texts returns the current warnings as lines for an operator, oldest first.
func (w *Warnings) Texts() []string {
	var texts []string
	for _, warning := range w.List() {
		texts = append(texts, warning.String())
	}
	return texts
}
