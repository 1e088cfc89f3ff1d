package tableexport

// The directory of an export usually goes into a repository, and others may read it. This file keeps a table of passwords, such as that
// of smtp_sasl_password_maps, from being exposed in this way.

import (
	"os"
	"slices"
	"strings"

	"postraft/ops/api"
	"postraft/ops/route/conf"
)

// MarkPasswords finds the selected tables that hold passwords, so that WriteDir creates their files for the owner alone.
func (s *Selection) MarkPasswords(purposes []api.TablePurpose) {
	usedBy := map[string][]string{}
	for _, purpose := range purposes {
		usedBy[purpose.Table] = purpose.UsedBy
	}
	s.hasPasswords = map[string]bool{}
	for _, file := range s.files {
		s.hasPasswords[file.Table] = holdsPasswords(file.Table, usedBy[file.Table])
	}
}

// holdsPasswords judges a table by the Postfix parameters that use it. If none is known, as while SASL is switched off, a name such as
// sasl_passwd decides.
func holdsPasswords(table string, parameters []string) bool {
	if len(parameters) > 0 {
		return slices.ContainsFunc(parameters, conf.IsSecret)
	}
	name := strings.ToLower(table)
	return strings.Contains(name, "passw") || strings.Contains(name, "sasl")
}

// passwordWarning returns the warning for a file with passwords that is about to be written. It returns "" if the file exists and is
// protected, so that a nightly export stays silent.
func passwordWarning(path string) string {
	const readableByAll = 0o004
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return path + " is for a table of passwords, so only its owner can read it; keep it out of version control"
	case info.Mode()&readableByAll != 0:
		return path + " is for a table of passwords, but all users can read it; restrict its mode, and keep it out of version control"
	default:
		return ""
	}
}
