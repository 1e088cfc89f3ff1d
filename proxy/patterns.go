package proxy

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"sync"

	"postraft/dict"
	"postraft/dict/base/safefile"
)

// PatternsFile is the name of the file of Config.PatternsFile in the agent's run directory.
const PatternsFile = "patterns.json"

// patterns remembers which tables were pattern tables when they were opened. The reply to an open has to say it, and a Postfix
// process never asks again. So the agent keeps the names in a file, for opens while it is down or has no tables.
//
// The file is written in the background, by one goroutine at a time, so that an open never waits for the disk.
type patterns struct {
	file     string // holds the names as JSON; empty means that nothing is remembered
	readOnly bool

	mu        sync.Mutex // guards the fields below, and is not held during a write
	names     []string
	isUnsaved bool // the file may lack a change
	isSaving  bool // a call of save is due or running
}

// load reads the file. Without it, all raft tables count as tables of fixed keys.
func (p *patterns) load() {
	text, _ := os.ReadFile(p.file)
	json.Unmarshal(text, &p.names)
}

// presumedKind returns the flag Fixed or Pattern for a table that cannot be asked now.
func (p *patterns) presumedKind(name string) dict.Flags {
	patternTypes := []string{"cidr", "regexp", "pcre", "tcp", "socketmap", "randmap", "fail"}
	mapType, _, _ := strings.Cut(name, ":")
	if slices.Contains(patternTypes, mapType) || p.has(name) {
		return dict.Pattern
	}
	return dict.Fixed
}

func (p *patterns) has(name string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Contains(p.names, name)
}

// note remembers the kind of a table. If it returns true, the caller must call save.
func (p *patterns) note(name string, kind dict.Flags) (mustSave bool) {
	if p.file == "" || p.readOnly {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	at := slices.Index(p.names, name)
	switch {
	case kind == dict.Pattern && at < 0:
		p.names = append(p.names, name)
		p.isUnsaved = true
	case kind != dict.Pattern && at >= 0:
		p.names = slices.Delete(p.names, at, at+1)
		p.isUnsaved = true
	}
	if !p.isUnsaved || p.isSaving {
		return false
	}
	p.isSaving = true
	return true
}

// save writes the file until it has all changes. After an error, the next call of note asks for another attempt.
func (p *patterns) save() error {
	for {
		names, ok := p.nextToSave()
		if !ok {
			return nil
		}
		if err := p.write(names); err != nil {
			p.mu.Lock()
			p.isUnsaved = true
			p.isSaving = false
			p.mu.Unlock()
			return err
		}
	}
}

// nextToSave returns the names to write. If the file has them already, it ends the saving and returns false.
func (p *patterns) nextToSave() (names []string, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.isSaving = p.isUnsaved
	p.isUnsaved = false
	return slices.Clone(p.names), p.isSaving
}

func (p *patterns) write(names []string) error {
	text, _ := json.Marshal(names) // It cannot fail for this type.
	return safefile.Write(p.file, text, safefile.Options{IfExists: safefile.Overwrite, Mode: 0o644})
}
