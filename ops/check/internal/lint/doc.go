// Package lint is the step that judges an entry by its text, without tracing mail.
//
// It finds keys that Postfix never looks up (key.go, keyform.go), values that a daemon does not understand (value.go), and rules that
// an earlier rule hides or that stop all mail (rules.go).
package lint
