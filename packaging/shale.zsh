#compdef shale
# Zsh completion. The program prints the candidates from its option tables, and succeeds where a
# path is accepted.
local candidates takes_path result=1
candidates=$("${(Q)words[1]/#\~\//$HOME/}" __complete "${(@Q)words[2,CURRENT-1]}" "$PREFIX" 2>/dev/null) &&
    takes_path=1
compset -P 1 '--*='
compadd -- ${(f)candidates} && result=0
[[ -n $takes_path ]] && _files && result=0
return result
