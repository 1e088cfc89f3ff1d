package queryshape

import "regexp"

var secretName = regexp.MustCompile(`(?i)passw|passphrase|pwd|credential|api_?key|(secret|token)s?($|[^a-z])|` +
	`(^|[^a-z]|smtp|sasl|user|relay|auth)(pass|pw)($|[^a-z])|(^|_)crypt`)

// IsSecret reports whether the name of a column or attribute suggests a password. The values of such a column are never read.
func IsSecret(name string) bool {
	return secretName.MatchString(name)
}

func secretDoubt(name string) string {
	return "its query compares keys with " + name + ", which may be secret and is not read"
}
