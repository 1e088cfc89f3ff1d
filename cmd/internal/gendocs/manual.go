package main

// The manual is written in Markdown. This file says which of its pages make up each man page, and generates the files that derive from
// them and from the help of the commands.

import (
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
)

// The directories of the manual, relative to the root of the module.
const (
	docsDir = "ops/docs"
	manDir  = "ops/dist/man"
)

// A manPage is made of Markdown pages. The first one is its DESCRIPTION, and the second-level headings of that page are
// sections. Each further page is one section, named by its title.
type manPage struct {
	name    string
	section int
	volume  string
	whatis  string   // the text of the section NAME
	usage   string   // the command line for the section SYNOPSIS, if it has one
	pages   []string // file names in docsDir

	// sections are second-level headings of the further pages that become sections too, because messages cite them. Each must be the
	// last heading of that level on its page.
	sections []string
}

var manPages = []manPage{
	{
		name:    "postraft",
		section: 1,
		volume:  "User Commands",
		whatis:  "postraft - replicated lookup tables for Postfix",
		usage:   "postraft [--run-dir DIR] [--timeout DURATION] [--json] COMMAND [ARGUMENT...]",
		pages:   []string{"commands.md", "tables.md"},
	},
	{
		name:    "postraft.cf",
		section: 5,
		volume:  "File Formats",
		whatis:  "postraft.cf - configuration of the postraft agent",
		pages:   []string{"settings.md"},
	},
	{
		name:    "postraft-databases",
		section: 7,
		volume:  "Miscellaneous",
		whatis:  "postraft-databases - keep mail flowing while an SQL or LDAP server is down",
		pages:   []string{"databases.md"},
	},
	{
		name:    "postraft-operations",
		section: 7,
		volume:  "Miscellaneous",
		whatis:  "postraft-operations - install, operate and troubleshoot a postraft cluster",
		pages: []string{
			"concepts.md", "tutorial.md", "installation.md", "files.md", "console.md", "api.md", "nodes.md", "failures.md", "backup.md",
			"security.md", "recipes.md", "limits.md", "benchmarks.md", "glossary.md",
		},
		sections: []string{"Packages and files", "Upgrading and downgrading", "Disaster recovery"},
	},
	{
		name:    "postraft-containers",
		section: 7,
		volume:  "Miscellaneous",
		whatis:  "postraft-containers - run the postraft agent beside Postfix in containers",
		pages:   []string{"containers.md"},
	},
	{
		name:    "postraft-metrics",
		section: 7,
		volume:  "Miscellaneous",
		whatis:  "postraft-metrics - monitoring, alerts and metrics of the postraft agent",
		pages:   []string{"monitoring.md", "metrics.md"},
	},
	{
		name:    "postraft-proxymap",
		section: 8,
		volume:  "System Administration",
		whatis:  "postraft_proxymap, postraft-proxymap - Postfix proxymap service for replicated tables",
		pages:   []string{"postfix.md"},
	},
}

// String returns the usual reference to the man page, such as "postraft(1)".
func (m manPage) String() string {
	return fmt.Sprintf("%s(%d)", m.name, m.section)
}

func (m manPage) path() string {
	return fmt.Sprintf("%s/%s.%d", manDir, m.name, m.section)
}

func manPageOf(page string) (man manPage, ok bool) {
	for _, man := range manPages {
		if slices.Contains(man.pages, page) {
			return man, true
		}
	}
	return manPage{}, false
}

// readPages returns the text of each Markdown page in docsDir, by its file name.
func readPages(module fs.FS) (map[string]string, error) {
	entries, err := fs.ReadDir(module, docsDir)
	if err != nil {
		return nil, fmt.Errorf("%w; run this in the root of the module", err)
	}
	pages := map[string]string{}
	for _, entry := range entries {
		if !strings.HasSuffix(entry.Name(), ".md") {
			continue
		}
		text, err := fs.ReadFile(module, path.Join(docsDir, entry.Name()))
		if err != nil {
			return nil, err
		}
		pages[entry.Name()] = string(text)
	}
	return pages, nil
}

// generate returns the current text of each file that is wholly or partly generated, by its path in the module.
func generate(pages map[string]string) (map[string]string, error) {
	commands, err := updateCommands(pages["commands.md"])
	if err != nil {
		return nil, fmt.Errorf("%s/commands.md: %w", docsDir, err)
	}
	settings, err := updateSettings(pages["settings.md"])
	if err != nil {
		return nil, fmt.Errorf("%s/settings.md: %w", docsDir, err)
	}
	metrics, err := updateMetrics(pages["metrics.md"])
	if err != nil {
		return nil, fmt.Errorf("%s/metrics.md: %w", docsDir, err)
	}
	pages = maps.Clone(pages)
	pages["metrics.md"] = metrics
	pages["commands.md"] = commands
	pages["settings.md"] = settings

	files := map[string]string{
		docsDir + "/commands.md": commands,
		docsDir + "/metrics.md":  metrics,
		docsDir + "/settings.md": settings,
	}
	for _, man := range manPages {
		roff, err := renderManPage(man, pages)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", man, err)
		}
		files[man.path()] = roff
	}
	return files, nil
}
