package conf

import "postraft/ops/postfix/parameter"

// IsModelled reports whether a trace or a check reads a parameter. Restriction classes are not included.
func IsModelled(name string) bool {
	return parameter.IsModelled(name)
}
