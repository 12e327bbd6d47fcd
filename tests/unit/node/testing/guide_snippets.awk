# Turns the C snippets of a page into the functions snippet_1, snippet_2 and so on, for guide_snippets.c.
BEGIN { print "/* NOLINTBEGIN(readability-braces-around-statements) */" }
END { print "/* NOLINTEND(readability-braces-around-statements) */" }
/^```c$/ { in_snippet = 1; has_statements = 0; count++; next }
!in_snippet { next }
/^```$/ { in_snippet = 0; print "}"; next }
/^static / { in_function = 1 }
NF && !in_function && !has_statements { has_statements = 1; print "static void snippet_" count "(void) {" }
{ print }
/^}/ { in_function = 0 }
