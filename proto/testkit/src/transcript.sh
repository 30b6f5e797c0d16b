# shellcheck shell=bash
# The functions that every transcript can call.

# refusal COMMAND…: what a command says, without its usage. Lines on standard output are marked.
refusal() {
    { "$@" 2>&3 | sed 's/^/stdout: /'; } 3>&1 | sed '/^Usage: /d; /^For more information/d; /^$/d'
}

# fields PATH…: the values at these paths of an indented JSON document, and whatever is outside it. A path is a regular expression,
# such as `checks.0.name` or `checks.[0-9]+.name`.
fields() {
    awk -v wanted="^($(IFS='|' && echo "$*"))\$" '
        { sub(/^ +/, ""); sub(/,$/, "") }
        depth && /^[]}]$/ { depth--; next }
        { name = depth ? count[depth]++ : "outside" }
        depth && match($0, /^"[^"]*": /) { name = substr($0, 2, RLENGTH - 4); $0 = substr($0, RLENGTH + 1) }
        { path = prefix[depth + 0] name }
        /^[[{]$/ { prefix[depth + 1] = depth ? path "." : ""; count[++depth] = 0; next }
        !depth || path ~ wanted { print path ": " $0 }
        END { if (depth) print "the document does not end" }'
}

# has TEXT… [--but-not TEXT…]: names the texts that its input lacks, and those that it should lack.
has() {
    local input text is wrong=absent
    input=$(cat)
    for text; do
        if [[ $text == --but-not ]]; then wrong=present && continue; fi
        if [[ $input == *"$text"* ]]; then is=present; else is=absent; fi
        if [[ $is == "$wrong" ]]; then echo "$is: $text"; fi
    done
}

# shellcheck source=/dev/null
if [[ -f $PACKAGE/tests/functions.sh ]]; then source "$PACKAGE/tests/functions.sh"; fi
