# Bash completion. The program prints the candidates from its option tables, and succeeds where a
# path is accepted.
_shale() {
    local words=() word candidates previous=""
    # Bash splits --flag=value and HOST:PORT into several words; join them again.
    for word in "${COMP_WORDS[@]:1:COMP_CWORD}"; do
        if [[ ${#words[@]} -gt 0 && ($word == [=:] || ($previous == [=:] && -n $word)) ]]; then
            words[-1]+=$word
        else
            words+=("$word")
        fi
        previous=$word
    done
    [ "${#COMP_WORDS[@]}" -gt "$COMP_CWORD" ] || words+=("")
    if candidates=$("${COMP_WORDS[0]/#\~\//$HOME/}" __complete "${words[@]}" 2>/dev/null); then
        compopt -o default
    fi
    mapfile -t COMPREPLY < <(printf %s "$candidates")
}
complete -F _shale shale
