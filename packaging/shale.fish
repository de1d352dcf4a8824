# Fish completion. The program prints the candidates from its option tables, and succeeds where a
# path is accepted.
function __shale_ask
    set -l words (commandline -opc)
    set -l typed (commandline -ct)
    set -l program (string replace -r '^~/' $HOME/ -- $words[1])
    $program __complete $words[2..] "$typed" 2>/dev/null
end

function __shale_candidates
    set -l flag (commandline -ct | string match -r -- '^--[^=]*=')
    string join \n -- "$flag"(__shale_ask)
end

complete -c shale --no-files -a '(__shale_candidates)'
complete -c shale --force-files -n '__shale_ask >/dev/null'
