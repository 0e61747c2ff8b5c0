// Package erlterm reads files with Erlang terms for file:consult, such as sys.config.
//
// A file has any number of terms. Each ends with a dot that is followed by white space, '%' or the
// end of the file. The grammar of a term:
//
//	TERM    = atom | number | "-" number | "+" number | "$"char
//	        | STRING+ | "<<" [SEGMENT {"," SEGMENT}] ">>"
//	        | "[" [TERM {"," TERM} ["|" TERM]] "]"
//	        | "{" [TERM {"," TERM}] "}"
//	        | "#{" [TERM "=>" TERM {"," TERM "=>" TERM}] "}"
//	        | "fun" atom ":" atom "/" integer
//	        | "(" TERM ")"
//	SEGMENT = (STRING+ | integer) [":" bits] ["/" type]      type: utf8, integer
//
// Atoms are plain (node1@lxw) or quoted. Reserved words must be quoted. Integers may have a base
// (16#FF) and underscores. Strings may have all escapes of Erlang, and the triple-quoted form of
// OTP 27.
//
// Parse returns a tree. Each term has its offset in the source, from which File.Position computes
// line and column. Both count from 1, columns in characters. Every error is an *Error with its
// position. For a bracket or quote that is never closed, this is the position where it was opened.
// Parse never panics, and it accepts at most MaxDepth nested brackets.
//
// Parse returns an error for binary segments that are not whole bytes, for segment types other than
// utf8 and integer, and for variables, operators and sigils. Files are UTF-8, or latin-1 if they
// have a coding comment for it.
package erlterm
