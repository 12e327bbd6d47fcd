/* Translates the commands of other tools, whose spelling would suggest the wrong one: `set` is not `get`. */
#ifndef RAFTCTL_HINT_H
#define RAFTCTL_HINT_H

/* Returns what to type instead of a word that is not a command, in backquotes; NULL: the word is unknown. */
const char *raftctl_hint(const char *word);

#endif
