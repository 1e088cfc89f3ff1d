package stamp

// smtpd(8) remembers the address class of its last 100 addresses until it exits. If the domains are in a file, it exits when that file
// changes. Nothing makes it exit when a raft table changes, so it would keep rejecting a domain that was added or moved.
//
// The restart stamp belongs to no mirror. The agent replaces it when a list of domains changes. smtpd opens it for a restriction class
// that nothing uses, so it is never searched:
//
//	smtpd_restriction_classes = postraft_restart
//	postraft_restart = check_client_access hash:/var/lib/postraft-mirrors/postraft.defer.stamp
//
// Without the file, smtpd only logs an error when it starts.

import (
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
)

const (
	// ClassesParameter lists the restriction classes.
	ClassesParameter = "smtpd_restriction_classes"

	// RestartClass is the restriction class, and thus also the parameter, that names the restart stamp.
	RestartClass = "postraft_restart"
)

// RestartPath returns the usual path of the restart stamp in a directory. instanceSuffix tells the Postfix instances of a host apart.
func RestartPath(dir, instanceSuffix string) string {
	return Path(filepath.Join(dir, dict.DeferTable+instanceSuffix))
}

// RestartDefinition returns the value of RestartClass that names a stamp.
func RestartDefinition(stamp dict.Name) string {
	return "check_client_access " + stamp.String()
}

// InRestartDefinition returns the stamp in the expanded value of RestartClass.
func InRestartDefinition(value string) (stamp dict.Name, isNamed bool) {
	for _, word := range dict.Words(value) {
		tableType, path, _ := strings.Cut(word, ":")
		if Is(word) && filepath.IsAbs(path) {
			return dict.Name{Type: tableType, Map: path}, true
		}
	}
	return dict.Name{}, false
}

// HasRestartClass reports whether a value of ClassesParameter lists RestartClass.
func HasRestartClass(classes string) bool {
	return slices.Contains(dict.Words(classes), RestartClass)
}

// WithoutRestartClass returns a value of ClassesParameter without RestartClass. The other classes keep their separators.
func WithoutRestartClass(classes string) string {
	offset := 0
	for _, word := range dict.Words(classes) {
		start := offset + strings.Index(classes[offset:], word)
		offset = start + len(word)
		if word != RestartClass {
			continue
		}
		after := strings.TrimLeft(classes[offset:], dict.Separators)
		if after == "" {
			return strings.TrimRight(classes[:start], dict.Separators)
		}
		return classes[:start] + after
	}
	return classes
}
