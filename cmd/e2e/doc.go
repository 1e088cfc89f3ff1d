// Package e2e has the tests that run postraft's programs as processes, with one package for each subject. "make test" runs
// them, and "make quick" does not.
package e2e
