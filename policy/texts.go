package policy

import "strings"

// ShortenTexts cuts the longest texts until all together have at most room bytes. It leaves the first
// words of each text, even if they need more room.
func ShortenTexts(texts []*string, room int) {
	const shortest, longest = 32, 4096
	for limit := longest; limit >= shortest; limit /= 2 {
		total := 0
		for _, text := range texts {
			total += len(*text)
		}
		if total <= room {
			return
		}
		for _, text := range texts {
			if len(*text) > limit {
				*text = strings.ToValidUTF8((*text)[:limit-len("…")], "") + "…"
			}
		}
	}
}
