package erlterm

// Kind is the type of a Term.
type Kind uint8

// Kinds of terms. String is a list of characters that was written in quotes. Erlang treats both as
// the same; here they are different.
const (
	Atom Kind = iota + 1
	Integer
	Float
	String
	Binary
	Fun
	List
	Tuple
	Map
)

func (k Kind) String() string {
	names := [...]string{"nothing", "atom", "integer", "float", "string", "binary", "fun", "list", "tuple", "map"}
	if int(k) >= len(names) {
		return "unknown kind"
	}
	return names[k]
}

// Term is a term, with its position if it was parsed.
type Term struct {
	Kind Kind
	// Text depends on the kind: the name of an atom, the decimal digits of a number (a float always
	// has a point), the characters of a string in UTF-8, the bytes of a binary,
	// Module:Function/Arity of a fun. It is "" for other kinds.
	Text string
	// Elems are the elements of a list or tuple. For a map they are its keys and values,
	// alternating, as written. A key may occur twice.
	Elems []Term
	// Tail is the term after | in an improper list, else nil.
	Tail *Term

	Offset int // byte offset in the source
}
