package proxy

import (
	"encoding/json"
	"os"
	"slices"
	"sync"

	"postraft/dict/safefile"
)

// PatternsFile is the name of the file of Config.PatternsFile in the agent's run directory.
const PatternsFile = "patterns.json"

// patterns remembers which tables were pattern tables when they were opened. The reply to an open has to say it, and a Postfix
// process never asks again. So the agent keeps the names in a file, for opens while it is down or has no tables.
type patterns struct {
	file     string // holds the names as JSON; empty means that nothing is remembered
	readOnly bool
	mu       sync.Mutex // guards names
	names    []string
}

// load reads the file. Without it, all raft tables count as tables of fixed keys.
func (p *patterns) load() {
	text, _ := os.ReadFile(p.file)
	json.Unmarshal(text, &p.names)
}

func (p *patterns) has(name string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Contains(p.names, name)
}

// note remembers whether a table is a pattern table.
func (p *patterns) note(name string, is bool) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.file == "" || p.readOnly || slices.Contains(p.names, name) == is {
		return nil
	}
	names := slices.DeleteFunc(slices.Clone(p.names), func(n string) bool { return n == name })
	if is {
		names = append(names, name)
	}
	text, _ := json.Marshal(names)
	err := safefile.Write(p.file, text, safefile.Options{IfExists: safefile.Overwrite, Mode: 0o644})
	if err == nil {
		p.names = names
	}
	return err
}
