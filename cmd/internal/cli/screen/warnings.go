package screen

// This file prints warnings. A person should read the result of a change first, then its warnings, and its undo last. But the warnings
// arrive before the result, so a command can hold its warnings back.

import (
	"fmt"
	"sync"
)

// heldWarnings has the warnings that wait for the result of a change. The zero value holds none back.
type heldWarnings struct {
	mu        sync.Mutex // guards the other fields, because a warning can come from any goroutine
	isHolding bool
	texts     []string
}

// Warnf prints a warning of one line on standard error.
func (s *Screen) Warnf(format string, args ...any) {
	s.PrintWarning(Wrap(s.Stderr, "", "postraft: warning: "+fmt.Sprintf(format, args...)))
}

// WarnOfEach prints each text as a warning.
func (s *Screen) WarnOfEach(texts []string) {
	for _, text := range texts {
		s.Warnf("%s", text)
	}
}

// PrintWarning prints a text that Wrap has formatted on standard error, unless warnings are held back.
func (s *Screen) PrintWarning(text string) {
	s.held.mu.Lock()
	defer s.held.mu.Unlock()
	if s.held.isHolding {
		s.held.texts = append(s.held.texts, text)
		return
	}
	s.status.printLine(s.Stderr, text)
}

// HoldWarnings holds all warnings back until the next call of ReleaseWarnings or TellResult, or the next question.
func (s *Screen) HoldWarnings() {
	s.held.mu.Lock()
	defer s.held.mu.Unlock()
	s.held.isHolding = true
}

// ReleaseWarnings prints the warnings that were held back.
func (s *Screen) ReleaseWarnings() {
	for _, text := range s.held.take() {
		s.PrintWarning(text)
	}
}

// TellResult is like Tell, but prints the warnings that were held back between the sentence and the hint.
func (s *Screen) TellResult(sentence, hint string) {
	warnings := s.held.take()
	if len(warnings) == 0 {
		s.Tell(sentence, hint)
		return
	}
	s.Tell(sentence, "")
	for _, text := range warnings {
		s.PrintWarning("\n" + text)
	}
	if hint != "" {
		fmt.Fprintln(s.Stderr, "\n"+wrapHint(escapeBidi(OneLine(hint)), widthOf(s.Stderr)))
	}
}

// take returns the warnings, and holds no further ones back.
func (h *heldWarnings) take() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	texts := h.texts
	h.texts = nil
	h.isHolding = false
	return texts
}
