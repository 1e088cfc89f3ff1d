package source

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"postraft/ops/source/internal/conn"
)

// Definition returns a text that is equal for two sources of a table if they select the same entries from the same data.
//
// It leaves out how a host reaches the data: addresses, credentials, TLS and the path of the file. So a server's loopback address on one
// host equals its public address on another. The text has the query, and must not leave the host. Errors are an ErrConfig.
func (s Source) Definition(table string) (string, error) {
	var parts []string
	switch s.kind {
	case kindCommand:
		if err := s.Check(); err != nil {
			return "", err
		}
		parts = argumentsWithoutCredentials(strings.Fields(s.what))
	case kindFallback:
		_, query, err := s.openFallback()
		if err != nil {
			return "", configError(err)
		}
		parts = []string{query.Definition}
	case kindRemote:
		remote, err := s.Remote()
		if err != nil {
			return "", err
		}
		parts = []string{cmp.Or(remote.Table, table)}
	default:
		opened, dump, err := s.openSource()
		if err != nil {
			return "", configError(err)
		}
		parts = append([]string{string(opened.Format()), opened.File.List("domain")}, dump.Definition...)
	}
	return fmt.Sprintf("%s %q", s.kind, parts), nil
}

// credentialOption matches an argument such as --password or API_TOKEN=x, and captures its name and the equals sign.
var credentialOption = regexp.MustCompile(`(?i)^([\w-]*(?:pass|password|passwd|secret|token|api[_-]?key))(=|$)`)

// argumentsWithoutCredentials removes what is recognizable as a password from a command line.
func argumentsWithoutCredentials(words []string) []string {
	var kept []string
	for i := 0; i < len(words); i++ {
		option := credentialOption.FindStringSubmatch(words[i])
		switch {
		case option != nil && option[2] == "=":
			kept = append(kept, option[1])
		case option != nil && strings.HasPrefix(words[i], "-"):
			kept = append(kept, option[1])
			i++
		default:
			kept = append(kept, conn.WithoutLogin(words[i]))
		}
	}
	return kept
}

// minSecretLength keeps arguments such as "-v" and "all" from being removed from every message.
const minSecretLength = 6

// hideArguments removes the arguments of a command from its message, which other hosts will see. Any of them but a path may be a password.
func (s Source) hideArguments(message string) string {
	for _, argument := range strings.Fields(s.what)[1:] {
		_, value, _ := strings.Cut(argument, "=")
		for _, secret := range []string{argument, value} {
			if len(secret) >= minSecretLength && !strings.HasPrefix(secret, "/") {
				message = strings.ReplaceAll(message, secret, "(argument)")
			}
		}
	}
	return message
}
