package offline

// main.cf names its files by their paths on the relay. This file finds them in a checkout, and decides what a missing one means. An
// ordinary table beside main.cf belongs into the repository. Passwords, and the files that other packages generate, do not.

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/check/internal/model"
	"postraft/ops/host/fsutil"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route/conf"
)

var (
	// relayConfigDir matches the configuration directory at the start of a path: /etc/postfix/, /usr/local/etc/postfix-out/ and the like.
	relayConfigDir = regexp.MustCompile(`^(/usr/local|/usr/pkg|/opt/local|/private)?/etc/postfix[^/]*/`)

	// systemDir matches the directories in which packages and their data are installed.
	systemDir = regexp.MustCompile(`^/(data|etc|home|opt|run|srv|usr|var)/`)

	// systemFile matches the files that the machine with the checkout has too, with another content than the relay.
	systemFile = regexp.MustCompile(`^/etc/(mailname|aliases|mail/aliases)(\.\w+)?$`)

	// encryptedText matches the start of a file from Ansible Vault, git-crypt, OpenPGP, age, OpenSSL or SOPS.
	encryptedText = regexp.MustCompile(`^\s*(\$ANSIBLE_VAULT;|\x00GITCRYPT|-----BEGIN (PGP MESSAGE|AGE ENCRYPTED FILE)|age-encryption\.org/` +
		`|Salted__|U2FsdGVkX1|(\{\s*)?"?data"?: *"?ENC\[)`)

	// deployedSuffixes end the name of an encrypted file or a template, from which a deployment makes the real file.
	deployedSuffixes = strings.Fields(".age .asc .enc .gpg .secret .sops .vault .erb .j2 .jinja .template .tmpl")
)

// A checkout is a copy of the configuration directory of another host.
type checkout struct {
	dir     string
	secrets map[string]bool // the paths of the tables with passwords or private keys
}

func newCheckout(config *conf.Config) *checkout {
	c := &checkout{dir: config.Dir(), secrets: map[string]bool{}}
	for _, use := range conf.TablesOf(config.Services()) {
		if values := catalog.Of(use).Values; values == catalog.Password || values == catalog.PrivateKeys {
			_, path, _ := strings.Cut(dict.TrimProxy(use.Table), ":")
			c.secrets[path] = true
		}
	}
	return c
}

// locate returns where the checkout has a file of the relay, or would have it.
func (c *checkout) locate(path string) string {
	var candidates []string
	switch prefix := relayConfigDir.FindString(path); {
	case strings.HasPrefix(path, c.dir+"/"):
		return path
	case prefix != "":
		candidates = []string{filepath.Join(c.dir, path[len(prefix):]), path}
	case systemFile.MatchString(path):
		candidates = []string{filepath.Join(c.dir, filepath.Base(path))}
	case strings.Contains(filepath.Dir(path), "/postfix"):
		// A container image may install the directory elsewhere, such as in /opt/postfix/conf.
		candidates = []string{path, filepath.Join(c.dir, filepath.Base(path))}
	default:
		candidates = []string{path}
	}
	// Some repositories have all of /etc.
	if root, isInTree := strings.CutSuffix(c.dir, "/etc/postfix"); isInTree {
		candidates = append(candidates, root+path)
	}
	return candidates[max(slices.IndexFunc(candidates, mayExist), 0)]
}

// isOnlyOnRelay reports whether a file is missing here, although the repository is complete.
func (c *checkout) isOnlyOnRelay(path string) bool {
	located := c.locate(path)
	if mayExist(located) {
		return false
	}
	isDeployed := slices.ContainsFunc(deployedSuffixes, func(suffix string) bool { return mayExist(located + suffix) })
	isBesideMainCF := relayConfigDir.MatchString(path) || strings.HasPrefix(path, c.dir+"/")
	isOfOtherPackage := systemDir.MatchString(path) && !isBesideMainCF && !model.IsInMirrorDir(path)
	return c.secrets[path] || isDeployed || isOfOtherPackage
}

func isEncrypted(text []byte) bool {
	return encryptedText.Match(text)
}

func mayExist(path string) bool {
	return !fsutil.IsMissing(path)
}
