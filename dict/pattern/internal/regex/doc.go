// Package regex implements the two kinds of regular expressions in Postfix tables, on bytes: POSIX ones as in glibc's
// regcomp(3) with the C locale, and those of PCRE2 without UTF mode.
//
// There is a parser for each kind. Both produce a Syntax, which is compiled into a program. A Matcher runs the program by
// backtracking and tries alternatives in the order of Perl. A POSIX match must be the longest one from its start. If
// several paths lead to the same end, glibc takes the first one in this order, too.
//
// # Cost
//
// A Matcher counts its work in steps and never reads the clock, so its answers do not depend on the load. When a search
// takes more than a few steps per byte, the Matcher remembers which choice it has tried at which position (memoization).
// From then on the work grows linearly with the length of the key. Memoization does not apply to patterns with back
// references, inside atomic groups, or inside look-around that can run at more than one position. A search that exceeds its
// limit ends with ErrLimit.
//
// # Unsupported parts of PCRE2
//
// These are refused when a pattern is compiled: calls of groups (recursion), conditions, callouts, everything that
// begins with (*, the options J, n, xx and ^, Unicode properties, \K, [[:<:]] and [[:>:]].
package regex
