package adopt

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
)

// Every Postfix process can look up a raft table, and every node stores it. A table that is secret on this host is therefore only
// migrated if the operator names it.

// The permission bits for users who are neither the owner nor in the group.
const (
	othersMayRead   = 0o004
	othersMaySearch = 0o001
)

// whyPrivate returns why a loaded table must be treated as secret, or "" if it need not be.
func (p *Plan) whyPrivate(t *Table) string {
	if slices.ContainsFunc(t.Uses, func(u *Use) bool { return u.hasPasswords }) {
		return "Postfix looks up passwords in it"
	}
	if t.Source.Kind == SourceServer {
		return "" // Its file is protected because of the server's password, not because of the entries.
	}

	// Protecting either the text or the database shows the intention.
	for _, path := range []string{t.Source.File, t.Name.Map, t.Name.Map + dict.DatabaseSuffix(t.Name.Type)} {
		if why := whyUnreadable(path, p.Settings.Value("config_directory")); why != "" {
			return why
		}
	}
	return ""
}

// whyUnreadable returns why other users cannot read an existing file, or "" if they can.
//
// The directories on the way to main.cf are disregarded. If one of them is closed, it hides the whole instance, and says nothing
// about a particular table.
func whyUnreadable(path, configDir string) string {
	info, err := os.Stat(path)
	if err != nil {
		return ""
	}
	if info.Mode()&othersMayRead == 0 {
		return "other users cannot read " + path
	}

	// A symbolic link may be in a closed directory, or lead into one.
	for _, path := range []string{path, resolveLinks(path)} {
		for dir := filepath.Dir(path); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
			info, err := os.Stat(dir)
			holdsMainCF := strings.HasPrefix(resolveLinks(configDir)+"/", resolveLinks(dir)+"/")
			if err == nil && info.Mode()&othersMaySearch == 0 && !holdsMainCF {
				return fmt.Sprintf("other users cannot access %s", dir)
			}
		}
	}
	return ""
}

// resolveLinks returns a path without symbolic links, or the path itself if it cannot be resolved.
func resolveLinks(path string) string {
	resolved, err := filepath.EvalSymlinks(path)
	if err != nil {
		return path
	}
	return resolved
}
